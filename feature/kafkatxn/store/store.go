// Package store holds the queries of Kafka transactions. Functions that take a batch only add statements to it, and
// their results are filled in when it is sent.
package store

import (
	"context"
	"embed"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// State is the state of a transactional ID, as Kafka names it.
type State string

const (
	// Empty means that the epoch has had no transaction.
	Empty State = "Empty"
	// Ongoing means that a transaction is open.
	Ongoing State = "Ongoing"
	// Committed means that the last transaction was committed.
	Committed State = "CompleteCommit"
	// Aborted means that it was aborted.
	Aborted State = "CompleteAbort"
)

// Producer is one incarnation of a transactional ID.
type Producer struct {
	// ID is Kafka's producer ID, or -1 for none.
	ID int64
	// Epoch rises whenever a producer is fenced.
	Epoch int16
}

// Transaction is a transactional ID with its current or last transaction.
type Transaction struct {
	// ID is a hash of Tenant and Name.
	ID uuid.UUID
	// Tenant owns it.
	Tenant uuid.UUID
	// Name is the transactional ID.
	Name string
	// Producer may use it. Previous is the one that asked for Producer, and may ask again.
	Producer, Previous Producer
	// State is that of the transaction.
	State State
	// Timeout is how long a transaction may stay open.
	Timeout time.Duration
	// Groups have been added to the open transaction.
	Groups []string
	// Interrupted says that a failover, restore or crash has happened since the producer was initialized or last ended
	// a transaction.
	Interrupted bool

	// ChangedAt is the start of an open transaction. Save ignores this field and those below.
	ChangedAt time.Time
	// Overdue says that it has timed out, or is open and either Outdated or Interrupted with a group.
	Overdue bool
	// Outdated says that it was Interrupted by more than crashes and synchronous failovers.
	Outdated bool
	// Segments and Bytes are staged.
	Segments, Bytes int64
	// ReadAt is the database's time when the row was read.
	ReadAt time.Time
}

func scanTransaction(row pgx.CollectableRow) (*Transaction, error) {
	t := &Transaction{}
	err := row.Scan(&t.ID, &t.Tenant, &t.Name, &t.Producer.ID, &t.Producer.Epoch, &t.Previous.ID, &t.Previous.Epoch,
		&t.State, &t.Timeout, &t.ChangedAt, &t.Groups, &t.Overdue, &t.Interrupted, &t.Outdated,
		&t.Segments, &t.Bytes, &t.ReadAt)
	return t, err
}

// Lock locks transactional IDs, and reads those that exist.
func Lock(batch *pgx.Batch, ids []uuid.UUID, shared bool) map[uuid.UUID]*Transaction {
	locked := map[uuid.UUID]*Transaction{}
	batch.Queue(sql("lock"), ids, shared)
	batch.Queue(sql("read"), ids).Query(func(rows pgx.Rows) error {
		found, err := pgx.CollectRows(rows, scanTransaction)
		for _, t := range found {
			locked[t.ID] = t
		}
		return err
	})
	return locked
}

// Save writes a locked transactional ID.
func Save(batch *pgx.Batch, t *Transaction) {
	batch.Queue(sql("save"), t.ID, t.Tenant, t.Name, t.Producer.ID, t.Producer.Epoch, t.Previous.ID, t.Previous.Epoch,
		t.State, t.Timeout, t.Groups, t.Interrupted)
}

// NoteReplication records whether a failover would keep what producers write now.
func NoteReplication(batch *pgx.Batch) { batch.Queue(sql("note_replication")) }

// CountOpen counts a tenant's open transactions, unless that of the ID is one of them.
func CountOpen(batch *pgx.Batch, tenant, id uuid.UUID) *int64 {
	return queueNumber(batch, sql("count_open"), tenant, id)
}

// CountIDs counts a tenant's transactional IDs from first to last. The result is 0 if id exists.
func CountIDs(batch *pgx.Batch, tenant, id, first, last uuid.UUID) *int64 {
	return queueNumber(batch, sql("count_ids"), tenant, id, first, last)
}

// Clear drops the partitions, offsets and staged records of a transaction. Sequence numbers stay.
func Clear(batch *pgx.Batch, id uuid.UUID) { batch.Queue(sql("clear"), id) }

// ForgetSequences follows Clear when the epoch changes.
func ForgetSequences(batch *pgx.Batch, id uuid.UUID) { batch.Queue(sql("forget_sequences"), id) }

// Forget deletes those of the locked IDs that have been idle for so long.
func Forget(batch *pgx.Batch, ids []uuid.UUID, idle time.Duration) {
	batch.Queue(sql("forget"), ids, idle)
}

// Due returns a tenant's overdue IDs. With a nil tenant, it returns the overdue and idle ones of all.
func Due(ctx context.Context, db *pg.DB, tenant *uuid.UUID, limit int, idle time.Duration) ([]uuid.UUID, error) {
	return pg.Read(ctx, db, pgx.RowTo[uuid.UUID], sql("overdue"), tenant, limit, idle)
}

// WriteSlowly runs a transaction on the general pool, where only ctx limits its time.
func WriteSlowly(ctx context.Context, db *pg.DB, run func(pg.Tx) error) error {
	return db.Write(ctx, func(tx pg.Tx) error {
		if _, err := tx.Exec(ctx, sql("lock_timeout")); err != nil {
			return err
		}
		return run(tx)
	})
}

func queueNumber(batch *pgx.Batch, query string, arguments ...any) *int64 {
	number := new(int64)
	batch.Queue(query, arguments...).QueryRow(func(row pgx.Row) error { return row.Scan(number) })
	return number
}

func queueRows[T any](batch *pgx.Batch, scan pgx.RowToFunc[T], query string, arguments ...any) *[]T {
	found := new([]T)
	batch.Queue(query, arguments...).Query(func(rows pgx.Rows) (err error) {
		*found, err = pgx.CollectRows(rows, scan)
		return err
	})
	return found
}
