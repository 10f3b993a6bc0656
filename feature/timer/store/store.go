// Package store holds the queries of timers.
package store

import (
	"context"
	"embed"
	"errors"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/domain/grant"
	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// ID names a timer.
type ID struct {
	Tenant     [16]byte
	Queue, Key string
}

// Timer is a row of waggle.timer.
type Timer struct {
	ID
	// Partition is nil if the message key selects it.
	Partition     *string
	TransactionID string
	MessageID     [16]byte
	ProducerSub   []byte
	// Content holds metadata and payload, encoded like a dead letter.
	Content []byte
	Size    int
	// Sealed means that the broker encrypted the content. Zstd and Encrypted are the client's flags.
	Zstd, Sealed, Encrypted bool
	DeliverAt               time.Time
	Dead                    bool
	Attempts                int
	LastError               *string
	CreatedAt, UpdatedAt    time.Time
	// OwnOnly limits an upsert or cancel to a stored timer with the same ProducerSub. It is not stored.
	OwnOnly bool `db:"-"`
	// Foreign is set by a cancel with OwnOnly that has left the timer of another subject. It is not stored.
	Foreign bool `db:"-"`
	// Continues is the message ID of the delayed push that an upsert only moves to another time, or zero.
	Continues uuid.UUID `db:"-"`
	// Continued says that the stored timer has kept that ID.
	Continued bool `db:"-"`
	// delay, if set, replaces DeliverAt when the timer is stored. It counts from the start of the transaction.
	delay *time.Duration `db:"-"`
}

// Schedule makes the timer due at the named time or, if that is zero, at the end of a delay that begins when it is
// stored.
func (t *Timer) Schedule(at time.Time, delay time.Duration) {
	t.DeliverAt, t.delay = at, nil
	if at.IsZero() {
		t.delay = &delay
	}
}

var scanTimer = pgx.RowToAddrOfStructByPos[Timer]

func column[T any](timers []*Timer, field func(*Timer) T) []T {
	values := make([]T, len(timers))
	for i, t := range timers {
		values[i] = field(t)
	}
	return values
}

func identities(timers []*Timer, more ...any) []any {
	return append([]any{
		column(timers, func(t *Timer) [16]byte { return t.Tenant }),
		column(timers, func(t *Timer) string { return t.Queue }),
		column(timers, func(t *Timer) string { return t.Key }),
		column(timers, func(t *Timer) [16]byte { return t.MessageID }),
	}, more...)
}

// contents returns the columns that scheduling writes.
func contents(timers []*Timer) []any {
	return identities(
		timers,
		column(timers, func(t *Timer) *string { return t.Partition }),
		column(timers, func(t *Timer) string { return t.TransactionID }),
		column(timers, func(t *Timer) []byte { return t.ProducerSub }),
		column(timers, func(t *Timer) []byte { return t.Content }),
		column(timers, func(t *Timer) int { return t.Size }),
		column(timers, func(t *Timer) bool { return t.Zstd }),
		column(timers, func(t *Timer) bool { return t.Sealed }),
		column(timers, func(t *Timer) bool { return t.Encrypted }),
		column(timers, func(t *Timer) time.Time { return t.DeliverAt }),
		column(timers, func(t *Timer) *time.Duration { return t.delay }),
	)
}

// QueueInsert adds the storing of timers to a batch, and leaves those out whose keys are taken. inserted gets the
// message IDs of the others, and their DeliverAt is set.
func QueueInsert(batch *pgx.Batch, timers []*Timer, inserted map[uuid.UUID]bool) {
	if len(timers) > 0 {
		batch.Queue(sql("insert"), contents(timers)...).Query(scanStored(timers, inserted))
	}
}

// scanStored reads the result of insert.sql or upsert.sql into the timers, and notes in isNew which were created.
func scanStored(timers []*Timer, isNew map[uuid.UUID]bool) func(pgx.Rows) error {
	byID := make(map[[16]byte]*Timer, len(timers))
	for _, t := range timers {
		byID[t.MessageID] = t
	}

	return func(rows pgx.Rows) error {
		var id [16]byte
		var created bool
		var deliverAt time.Time
		_, err := pgx.ForEachRow(rows, []any{&id, &created, &deliverAt}, func() error {
			isNew[id] = created
			if t := byID[id]; t.delay != nil {
				t.DeliverAt = deliverAt
			}
			return nil
		})
		return err
	}
}

// MessageIDs returns for each timer the message ID that is stored under its key, or its own if there is none.
func MessageIDs(ctx context.Context, tx pg.Tx, timers []*Timer) ([][16]byte, error) {
	return pg.Collect(ctx, tx, pgx.RowTo[[16]byte], sql("message_ids"), identities(timers)...)
}

// QueueUpsert adds the storing of distinct timers to a batch. created is filled by message ID. It gets no entry
// for a timer that was not stored because of OwnOnly. The DeliverAt of the others is set.
func QueueUpsert(batch *pgx.Batch, timers []*Timer, created map[uuid.UUID]bool) {
	if len(timers) == 0 {
		return
	}

	ownOnly := [][16]byte{} // nil would be sent as null
	for _, t := range timers {
		if t.OwnOnly {
			ownOnly = append(ownOnly, t.MessageID)
		}
	}

	batch.Queue(sql("upsert"), append(contents(timers), ownOnly)...).Query(scanStored(timers, created))
}

// QueueCancel adds the removal of a timer to a batch. If the timer exists, its transaction ID, message ID and
// delivery time are filled in.
func QueueCancel(batch *pgx.Batch, t *Timer) {
	batch.Queue(sql("cancel"), t.Tenant, t.Queue, t.Key, t.OwnOnly, t.ProducerSub).QueryRow(func(row pgx.Row) error {
		if err := row.Scan(&t.TransactionID, &t.MessageID, &t.DeliverAt); !errors.Is(err, pgx.ErrNoRows) {
			return err
		}
		return nil
	})
	if t.OwnOnly {
		query := batch.Queue(sql("is_foreign"), t.Tenant, t.Queue, t.Key, t.ProducerSub)
		query.QueryRow(func(row pgx.Row) error { return row.Scan(&t.Foreign) })
	}
}

// QueueEndPush adds a record for the status of the delayed push that t is about to cancel or replace.
func QueueEndPush(batch *pgx.Batch, t *Timer, cancels bool) {
	ending := "replaced"
	if cancels {
		ending = "cancelled"
	}
	batch.Queue(sql("end_push"), t.Tenant, t.Queue, t.Key, t.OwnOnly, t.ProducerSub, ending)
}

// QueueKeepID follows the upsert of a timer that Continues a push. Sending it sets Continued.
func QueueKeepID(batch *pgx.Batch, t *Timer) {
	query := batch.Queue(sql("keep_id"), t.Tenant, t.Queue, t.Key, t.MessageID, t.Continues)
	query.Exec(func(tag pgconn.CommandTag) error {
		t.Continued = tag.RowsAffected() > 0
		return nil
	})
}

// QueueAnyEncrypted adds a query to a batch that sets encrypted if one of the queues requires encryption.
func QueueAnyEncrypted(batch *pgx.Batch, queues []pg.QueueName, encrypted *bool) {
	tenants := make([][16]byte, len(queues))
	names := make([]string, len(queues))
	for i, queue := range queues {
		tenants[i], names[i] = queue.Tenant, queue.Name
	}
	batch.Queue(sql("any_encrypted"), tenants, names).QueryRow(func(row pgx.Row) error { return row.Scan(encrypted) })
}

// Get returns nil if there is no such timer.
func Get(ctx context.Context, db *pg.DB, id ID) (*Timer, error) {
	found, err := pg.Read(ctx, db, scanTimer, sql("get"), id.Tenant, id.Queue, id.Key)
	if len(found) == 0 {
		return nil, err
	}
	return found[0], nil
}

// List returns the timers of a queue that follow the given one, without content.
func List(ctx context.Context, db *pg.DB, after ID, limit int, onlyDead bool) ([]*Timer, error) {
	statement := "list"
	if onlyDead {
		statement = "list_dead"
	}
	return pg.Read(ctx, db, scanTimer, sql(statement), after.Tenant, after.Queue, after.Key, limit)
}

// MaxCount is where the counts of Queues and CountDead stop.
const MaxCount = 10_000

// Queue is a queue that has timers. It may not exist yet.
type Queue struct {
	Name         string
	Timers, Dead int64
}

// Queues returns the queues that follow the given one.
func Queues(ctx context.Context, db *pg.DB, after ID, limit int) ([]Queue, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Queue], sql("queues"), after.Tenant, after.Queue, limit, MaxCount,
		grant.Inspectable(ctx))
}

// CountDead counts the dead timers of a tenant.
func CountDead(ctx context.Context, db *pg.DB, tenant uuid.UUID) (int64, error) {
	return pg.ReadValue[int64](ctx, db, sql("count_dead"), tenant, MaxCount, grant.Inspectable(ctx))
}

// Count counts the timers of a queue whose keys have the prefix.
func Count(ctx context.Context, db *pg.DB, prefix ID) (int64, error) {
	return pg.ReadValue[int64](ctx, db, sql("count"), prefix.Tenant, prefix.Queue, prefix.Key, pg.PrefixEnd(prefix.Key))
}

// MaxFailedTicks is how many failed ticks of one schedule the queries consider. It exceeds what a schedule keeps: 1,000
// dead ticks, 1,000 that are retried, and 1,000 of its last catch-up.
const MaxFailedTicks = 4000

// CountTenant counts the timers that use up a tenant's quota: all but the failed ticks of its schedules.
func CountTenant(ctx context.Context, db *pg.DB, tenant uuid.UUID) (int64, error) {
	return pg.ReadValue[int64](ctx, db, sql("count_tenant"), tenant, MaxFailedTicks)
}

// MostTimers returns an upper bound for the timers of all tenants, from the size of their table.
func MostTimers(ctx context.Context, db *pg.DB) (int64, error) {
	return pg.ReadValue[int64](ctx, db, sql("most_timers"))
}

// Batch is the result of Due.
type Batch struct {
	// Timers are in firing order.
	Timers []*Timer
	// Now is the database's time.
	Now time.Time
	// Oldest is the earliest due time, or nil if no timer is due.
	Oldest *time.Time
	// Wait is the time from Now until another timer is due, at most a second. It is positive only if the batch has
	// all due timers.
	Wait time.Duration
}

// Poll selects a batch.
type Poll struct {
	Limit, MaxBytes int
	// A timer may be left out if it was both due before DueFrom and written before WrittenFrom.
	DueFrom, WrittenFrom time.Time
	// Except lists queues whose timers are left out.
	Except []pg.QueueName
}

// Due returns a batch of due timers. Tenants get equal shares.
func Due(ctx context.Context, db *pg.DB, poll Poll) (Batch, error) {
	var dueFrom *time.Time
	if !poll.WrittenFrom.IsZero() {
		dueFrom = &poll.DueFrom
	}

	query, arguments := sql("due"), []any{poll.Limit, poll.MaxBytes, dueFrom, poll.WrittenFrom}
	if len(poll.Except) > 0 {
		tenants, names := make([]uuid.UUID, len(poll.Except)), make([]string, len(poll.Except))
		for i, queue := range poll.Except {
			tenants[i], names[i] = queue.Tenant, queue.Name
		}
		query = strings.ReplaceAll(query, "/*except*/", sql("due_except"))
		arguments = append(arguments, tenants, names)
	}

	rows, err := pg.ReadIndexed(ctx, db, scanDue, query, arguments...)
	if err != nil {
		return Batch{}, err
	}

	batch := Batch{Now: rows[0].Now, Oldest: rows[0].Oldest, Wait: rows[0].Next.Sub(rows[0].Now)}
	for _, row := range rows {
		if row.Found {
			batch.Timers = append(batch.Timers, &row.Timer)
		}
	}
	return batch, nil
}

// dueRow is a row of due.sql.
type dueRow struct {
	Now    time.Time
	Oldest *time.Time
	Next   time.Time
	// Found is false in the one row of an empty batch, whose other columns are null.
	Found bool
	Timer
}

func scanDue(row pgx.CollectableRow) (*dueRow, error) {
	const firstOfTimer = 4
	if row.RawValues()[firstOfTimer] != nil {
		return pgx.RowToAddrOfStructByPos[dueRow](row)
	}

	r := &dueRow{}
	columns := make([]any, len(row.FieldDescriptions())) // nil skips a column
	copy(columns, []any{&r.Now, &r.Oldest, &r.Next})
	return r, row.Scan(columns...)
}

// latest returns the last delivery time among the timers.
func latest(timers []*Timer) (at time.Time) {
	for _, t := range timers {
		if t.DeliverAt.After(at) {
			at = t.DeliverAt
		}
	}
	return at
}

// versions returns the columns that tell timers from their replacements.
func versions(timers []*Timer) []any {
	return identities(timers, column(timers, func(t *Timer) time.Time { return t.DeliverAt }))
}

// QueueTake adds Take to a batch. Sending it sets taken.
func QueueTake(batch *pgx.Batch, timers []*Timer, taken *[]int) {
	batch.Queue(sql("take"), versions(timers)...).Query(func(rows pgx.Rows) (err error) {
		*taken, err = pgx.CollectRows(rows, pgx.RowTo[int])
		return err
	})
}

// Take removes the timers and returns the indexes of those that were unchanged and not locked.
func Take(ctx context.Context, tx pg.Tx, timers []*Timer) ([]int, error) {
	return pg.Collect(ctx, tx, pgx.RowTo[int], sql("take"), versions(timers)...)
}

// Failure describes a failed attempt to fire timers.
type Failure struct {
	// Message becomes the timers' last error.
	Message string
	// Attempts is added to the timers' attempts. A timer that reaches MaxAttempts is dead.
	Attempts, MaxAttempts int
	// MaxDelay, if set, lets the retry delay grow up to it, as a tenth of the time that a timer is overdue.
	MaxDelay time.Duration
}

// Fail postpones the timers that are unchanged and not locked.
func Fail(ctx context.Context, db *pg.DB, timers []*Timer, f Failure) error {
	return db.Write(ctx, func(tx pg.Tx) error {
		arguments := identities(timers, f.Message, f.Attempts, f.MaxAttempts, f.MaxDelay, latest(timers))
		_, err := tx.Exec(ctx, sql("fail"), arguments...)
		return err
	})
}
