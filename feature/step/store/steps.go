package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/pg"
	"waggle/pg/leasework"
)

// maxReturnedBytes bounds the body that a round returns for a step.
const maxReturnedBytes = jobinfo.LargeValueBytes

// Step is a row of waggle.job_step.
type Step struct {
	// Name, Kind and State are as in stepinfo.Step.
	Name  string
	Kind  stepinfo.Kind
	State stepinfo.State
	// Sealed says that Body is encrypted. Body is nil if it was left out.
	Sealed bool
	Body   []byte
	// StartedAt is when it began.
	StartedAt time.Time
	// EndedAt is when it took its place in the order, and says nothing while it waits. Deadline is nil for a step.
	EndedAt, Deadline *time.Time
	// Awaits is nil for a step or a sleep.
	Awaits *string
}

// NewStep is a step or a wait to store.
type NewStep struct {
	// Tenant owns the job, and Job is its idempotency key.
	Tenant, Job uuid.UUID
	// Name and Kind are as in stepinfo.Step.
	Name string
	Kind stepinfo.Kind
	// Value and Duration are those of a step.
	Value    Value
	Duration time.Duration
	// Timeout is nil for a step.
	Timeout *time.Duration
	// Awaits is as in Step.
	Awaits *string
	// Pending names waits that come after it in the order.
	Pending []string
	// Undo says that the step has one.
	Undo bool
}

// Inserted is the result of QueueInsert.
type Inserted struct {
	// Known is false if the connection broke during the commit.
	Known bool
	// Step is what is stored under the name. It is nil if the job has reached a limit, and lacks a large body.
	// For an undoing job it is the mark.
	Step *Step
}

// QueueInsert stores a step or begins a wait, unless the job has one of that name. It ends a wait that is over. The
// commit sets the result.
func QueueInsert(tx *pg.BundleTx, job *leasework.Held, step *NewStep, result *Inserted) {
	*result = Inserted{}
	keep := func(rows pgx.Rows) error {
		found, err := pgx.CollectRows(rows, pgx.RowToAddrOfStructByPos[Step])
		isUndoing := result.Step != nil && result.Step.Kind == leasework.KindMark
		if len(found) > 0 && !isUndoing {
			result.Step = found[0]
		}
		result.Known = err == nil
		return err
	}

	if step.Kind == stepinfo.KindRetry && step.Value.Size > 0 {
		tx.Queue(sql("renew_retry"), job.Queue, step.Job, step.Name, step.Timeout, step.Value.Body, step.Value.Sealed)
	}
	tx.Batch().Queue(sql("insert_step"), job.Queue, step.Job, step.Name, job.Partition, job.Offset, string(step.Kind),
		step.Value.Body, step.Value.Sealed, step.Value.Size, step.Duration, step.Timeout, step.Awaits,
		stepinfo.MaxSteps, stepinfo.MaxBytes, maxReturnedBytes, leasework.MarkName).Query(keep)

	switch {
	case step.Undo:
		tx.Queue(sql("insert_undo"), job.Queue, step.Job, step.Name, leasework.UndoPrefix, leasework.MarkName)
	case step.Kind == stepinfo.KindReceive:
		tx.Batch().Queue(sql("take_message"), job.Queue, step.Job, step.Name, maxReturnedBytes).Query(keep)
	case step.Timeout != nil:
		arguments := []any{job.Queue, step.Job, step.Name, step.Tenant, job.App, stepinfo.SignalKept, maxReturnedBytes}
		tx.Batch().Queue(sql("end_wait"), arguments...).Query(keep)
	}
	if len(step.Pending) > 0 {
		tx.Queue(sql("postpone_waits"), job.Queue, step.Job, step.Pending)
	}
}

// ReadBody returns the body that QueueInsert has left out. It is nil if the step has been forgotten since.
func ReadBody(ctx context.Context, db *pg.DB, queue int64, job uuid.UUID, name string) ([]byte, error) {
	bodies, err := pg.Read(ctx, db, pgx.RowTo[[]byte], sql("read_body"), queue, job, name)
	if len(bodies) == 0 {
		return nil, err
	}
	return bodies[0], nil
}

// QueueSuspend stores a job that its round suspends. The commit sets remaining to the time until the first deadline of
// the named waits. It leaves it nil if one of them is over, and the job is then due.
func QueueSuspend(tx *pg.BundleTx, job *leasework.Held, key uuid.UUID, waits []string, remaining **time.Duration) {
	*remaining = nil
	s, letter := job.Suspended, &job.Suspended.Letter
	queued := tx.Batch().Queue(sql("suspend"), job.Queue, key, waits, job.Group, job.Partition, job.Offset,
		job.GroupName, letter.MessageID, letter.TransactionID, letter.ProducerSub, append([]byte{}, letter.Payload...),
		letter.Sealed, letter.PushedAt, []byte(letter.Error), s.Task, s.KeyHash, s.TransactionHash,
		s.Attempts, s.Failures)
	queued.QueryRow(func(row pgx.Row) error { return row.Scan(remaining) })
}

// QueueStep is a step with the row ID of its queue.
type QueueStep struct {
	// Queue is the row ID.
	Queue int64
	// JobBytes is the size of the values of all steps of its job.
	JobBytes int64
	Step
}

// Read returns a job's steps and undos in order, after its mark. It leaves out their bodies if those exceed maxBytes
// together.
func Read(
	ctx context.Context, db *pg.DB, tenant uuid.UUID, queue string, job uuid.UUID, maxBytes int,
) ([]QueueStep, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[QueueStep], sql("read_steps"), tenant, queue, job, maxBytes)
}

// HaveSteps reports for each queue's name and idempotency key whether that job has any.
func HaveSteps(ctx context.Context, db *pg.DB, tenant uuid.UUID, queues []string, jobs []uuid.UUID) ([]bool, error) {
	return pg.Read(ctx, db, pgx.RowTo[bool], sql("have_steps"), tenant, queues, jobs)
}

// JobStep is a step with the idempotency key of its job.
type JobStep struct {
	// Job is the key.
	Job uuid.UUID
	Step
}

// ReadAt returns the steps of the job at a place in order, without bodies that exceed maxBytes.
func ReadAt(ctx context.Context, db *pg.DB, job jobinfo.Place, maxBytes int) ([]JobStep, error) {
	scan := pgx.RowToStructByPos[JobStep]
	return pg.Read(ctx, db, scan, sql("read_steps_at"), job.Queue, job.Partition, job.Offset, maxBytes)
}
