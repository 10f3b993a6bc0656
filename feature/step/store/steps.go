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
	// EndedAt is nil while it waits, and Deadline for a step.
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
}

// Inserted is the result of QueueInsert.
type Inserted struct {
	// Known is false if the connection broke during the commit.
	Known bool
	// Step is what is stored under the name. It is nil if the job has reached a limit.
	Step *Step
}

// QueueInsert stores a step or begins a wait, unless the job has one of that name. It ends a wait that is over. The
// commit sets the result.
func QueueInsert(tx *pg.BundleTx, job *leasework.Held, step *NewStep, result *Inserted) {
	*result = Inserted{}
	keep := func(rows pgx.Rows) error {
		found, err := pgx.CollectRows(rows, pgx.RowToAddrOfStructByPos[Step])
		if len(found) > 0 {
			result.Step = found[0]
		}
		result.Known = err == nil
		return err
	}

	tx.Batch().Queue(sql("insert_step"), job.Queue, step.Job, step.Name, job.Partition, job.Offset, string(step.Kind),
		step.Value.Body, step.Value.Sealed, step.Value.Size, step.Duration, step.Timeout, step.Awaits,
		stepinfo.MaxSteps, stepinfo.MaxBytes).Query(keep)
	if step.Timeout != nil {
		arguments := []any{job.Queue, step.Job, step.Name, step.Tenant, job.App, stepinfo.SignalKept}
		tx.Batch().Queue(sql("end_wait"), arguments...).Query(keep)
	}
}

// QueueSuspend stores a job that its round suspends. The commit sets remaining to the time until the deadline of the
// named wait. It leaves it nil if that wait is over, and the job is then due.
func QueueSuspend(tx *pg.BundleTx, job *leasework.Held, key uuid.UUID, wait string, remaining **time.Duration) {
	*remaining = nil
	s, letter := job.Suspended, &job.Suspended.Letter
	queued := tx.Batch().Queue(sql("suspend"), job.Queue, key, wait, job.Group, job.Partition, job.Offset,
		job.GroupName, letter.MessageID, letter.TransactionID, letter.ProducerSub, append([]byte{}, letter.Payload...),
		letter.Sealed, letter.PushedAt, []byte(letter.Error), s.Task, s.KeyHash, s.TransactionHash,
		s.Attempts, s.Failures)
	queued.QueryRow(func(row pgx.Row) error { return row.Scan(remaining) })
}

// QueueStep is a step with the row ID of its queue.
type QueueStep struct {
	// Queue is the row ID.
	Queue int64
	Step
}

// Read returns a job's steps in order, without their bodies if those exceed maxBytes together.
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
