package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/domain/stepinfo"
	"waggle/pg"
)

// App names an app.
type App struct {
	// Tenant owns it.
	Tenant uuid.UUID
	// Name is the prefix of its queues.
	Name string
}

// ReadOptions returns the stored options of those of the tenant's queues that exist.
func ReadOptions(ctx context.Context, tx pg.Tx, tenant uuid.UUID, queues []string) ([][]byte, error) {
	return pg.Collect(ctx, tx, pgx.RowTo[[]byte], sql("read_options"), tenant, queues)
}

// StoredSignal is the result of InsertSignal.
type StoredSignal struct {
	// IsNew says that this call has stored it.
	IsNew bool
	// Request is that of the send which has stored it.
	Request string
}

// InsertSignal stores a signal unless it exists.
func InsertSignal(
	ctx context.Context, tx pg.Tx, app App, name, request string, value Value,
) (stored StoredSignal, _ error) {
	var batch pgx.Batch
	insert := batch.Queue(sql("insert_signal"), app.Tenant, app.Name, name, request, value.Sealed, value.Body,
		value.Size, stepinfo.SignalKept)
	insert.Exec(func(tag pgconn.CommandTag) error {
		stored.IsNew = tag.RowsAffected() > 0
		return nil
	})
	read := batch.Queue(sql("signal_request"), app.Tenant, app.Name, name)
	read.QueryRow(func(row pgx.Row) error { return row.Scan(&stored.Request) })

	err := tx.SendBatch(ctx, &batch).Close()
	return stored, err
}

// ForgetSignal deletes a signal, and reports whether there was one.
func ForgetSignal(ctx context.Context, tx pg.Tx, app App, name string) (bool, error) {
	tag, err := tx.Exec(ctx, sql("forget_signal"), app.Tenant, app.Name, name)
	return tag.RowsAffected() > 0, err
}

// SignalWaits selects the waits for one signal in one queue.
type SignalWaits struct {
	// Queue and Signal are names.
	Queue, Signal string
	// From is the lowest idempotency key. A job can have several waits, so a turn begins where the last has ended.
	From uuid.UUID
	// StoredAt is the time of the signal that the first turn has found, or zero before that.
	StoredAt time.Time
}

// EndedWaits is what EndSignalWaits has done for one SignalWaits. One without jobs only says that the signal exists.
type EndedWaits struct {
	// Index is the position of the SignalWaits.
	Index int
	// Queue is the row ID.
	Queue int64
	// Jobs are idempotency keys, in order.
	Jobs []uuid.UUID
	// More says that there may be further waits.
	More bool
	// StoredAt is the signal's time.
	StoredAt time.Time
}

// EndSignalWaits adds a statement that ends waits, at most maxJobs and maxBytes for each selection. It follows
// LockApp. The batch sets ended.
func EndSignalWaits(batch *pgx.Batch, app App, selected []SignalWaits, maxJobs, maxBytes int, ended *[]EndedWaits) {
	var queues, signals []string
	var from []uuid.UUID
	for _, waits := range selected {
		queues = append(queues, waits.Queue)
		signals = append(signals, waits.Signal)
		from = append(from, waits.From)
	}

	queued := batch.Queue(sql("end_signal_waits"), app.Tenant, app.Name, queues, signals, from, maxJobs, maxBytes,
		stepinfo.SignalKept)
	queued.Query(into(ended, pgx.RowToStructByPos[EndedWaits]))
}

// QueueClearSignals records that the signals with these names and times have no waits left.
func QueueClearSignals(tx *pg.BundleTx, app App, names []string, storedAt []time.Time) {
	tx.Queue(sql("clear_signals"), app.Tenant, app.Name, names, storedAt)
}
