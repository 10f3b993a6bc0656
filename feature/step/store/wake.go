package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

// into returns a callback that collects the rows of a batch's statement.
func into[T any](result *[]T, scan pgx.RowToFunc[T]) func(pgx.Rows) error {
	return func(rows pgx.Rows) (err error) {
		*result, err = pgx.CollectRows(rows, scan)
		return err
	}
}

// Locked is a queue whose group of tasks is locked.
type Locked struct {
	// Queue and Group are row IDs. Group is 0 if there is none.
	Queue, Group int64
}

// LockApp adds a statement that locks the groups of some of an app's queues. The batch sets locked.
func LockApp(batch *pgx.Batch, tenant uuid.UUID, queues []string, locked *[]Locked) {
	batch.Queue(sql("lock_app"), tenant, queues, taskinfo.Group).Query(into(locked, pgx.RowToStructByPos[Locked]))
}

// QueueWake makes those of the jobs due that are suspended. The commit sets woken to their number.
func QueueWake(tx *pg.BundleTx, queue Locked, jobs []uuid.UUID, woken *int64) {
	queued := tx.Batch().Queue(sql("wake"), queue.Queue, queue.Group, jobs)
	queued.QueryRow(func(row pgx.Row) error { return row.Scan(woken) })
}

// FindDue adds a statement that follows LockApp, and finds up to limit jobs of the queue whose deadlines have passed
// since a time. The batch sets jobs.
func FindDue(batch *pgx.Batch, queue int64, since time.Time, limit int, jobs *[]uuid.UUID) {
	batch.Queue(sql("find_due"), queue, since, limit).Query(into(jobs, pgx.RowTo[uuid.UUID]))
}

// RunWait is the wait of a job for a flow.
type RunWait struct {
	// Queue is the row ID of the job's queue, QueueName its name and Options its stored options.
	Queue     int64
	QueueName string
	Options   []byte
	// Job is the idempotency key, and Name that of the wait.
	Job  uuid.UUID
	Name string
}

// FindRunWait returns nil unless a job of the tenant waits for the flow.
func FindRunWait(ctx context.Context, db *pg.DB, tenant uuid.UUID, flow string) (*RunWait, error) {
	found, err := pg.Read(ctx, db, pgx.RowToAddrOfStructByPos[RunWait], sql("find_run_wait"), tenant, flow)
	if len(found) == 0 {
		return nil, err
	}
	return found[0], nil
}

// RunOutcome ends a RunWait.
type RunOutcome struct {
	*RunWait
	// Flow is the flow's ID.
	Flow string
	// Value is a stepinfo.FlowOutcome.
	Value Value
}

// EndRunWaits adds a statement that follows LockApp, and stores outcomes in one queue. The batch sets jobs to those
// that were still waiting.
func EndRunWaits(batch *pgx.Batch, queue int64, outcomes []RunOutcome, jobs *[]uuid.UUID) {
	var keys []uuid.UUID
	var names, flows []string
	var bodies [][]byte
	var sealed []bool
	var sizes []int
	for _, outcome := range outcomes {
		keys = append(keys, outcome.Job)
		names = append(names, outcome.Name)
		flows = append(flows, outcome.Flow)
		bodies = append(bodies, outcome.Value.Body)
		sealed = append(sealed, outcome.Value.Sealed)
		sizes = append(sizes, outcome.Value.Size)
	}

	queued := batch.Queue(sql("end_run_waits"), queue, keys, names, flows, bodies, sealed, sizes)
	queued.Query(into(jobs, pgx.RowTo[uuid.UUID]))
}

// WorkKind says what a row of Poll stands for.
type WorkKind string

// The kinds of work.
const (
	PendingSignal WorkKind = "signal"
	EndedFlow     WorkKind = "flow"
	NextDeadline  WorkKind = "deadline"
)

// Work is something that the leader must see to.
type Work struct {
	// Kind says what it is.
	Kind WorkKind
	// At is when the signal was stored or the flow has ended, or the deadline.
	At time.Time
	// Tenant owns it.
	Tenant uuid.UUID
	// App is that of a signal.
	App string
	// Name is the signal's name, the flow's ID or the queue's name.
	Name string
	// Queue is the row ID of a deadline's queue.
	Queue int64
}

// Poll returns the database's time and the work since a time: up to limit signals and as many flows, and each queue's
// next deadline within the horizon.
func Poll(ctx context.Context, db *pg.DB, since time.Time, limit int, horizon time.Duration,
) (now time.Time, _ []Work, _ error) {
	rows, err := pg.Read(ctx, db, pgx.RowToStructByPos[Work], sql("poll"), since, limit, horizon)

	var work []Work
	for _, row := range rows {
		if row.Kind == "now" {
			now = row.At
		} else {
			work = append(work, row)
		}
	}
	return now, work, err
}
