package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/copyinfo"
	"waggle/pg"
)

// ListReplays returns up to limit replays of a queue's group tasks that follow a place.
func ListReplays(
	ctx context.Context, db *pg.DB, tenant uuid.UUID, queue, partition string, after int64, limit int,
) ([]copyinfo.Replay, error) {
	scan := func(row pgx.CollectableRow) (r copyinfo.Replay, err error) {
		err = row.Scan(&r.Partition, &r.Offset, &r.ID, &r.Attempts, &r.Failures, &r.Key, &r.Wait)
		return r, err
	}
	return pg.Read(ctx, db, scan, sql("list_replays"), tenant, queue, partition, after, limit)
}

// Message is that of a suspended or woken job.
type Message struct {
	// Queue and Partition are row IDs.
	Queue, Partition, Offset int64
	// ID, TransactionID and PushedAt are those of the message in the log.
	ID            uuid.UUID
	TransactionID string
	PushedAt      time.Time
	// Sealed says that Payload is encrypted. It is stored as in a dead letter.
	Sealed  bool
	Payload []byte
}

// ReadMessages returns a page of those in a range of a partition's offsets.
func ReadMessages(
	ctx context.Context, db *pg.DB, tenant uuid.UUID, queue, partition string, from, before int64,
) ([]Message, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Message], sql("read_messages"), tenant, queue, partition, from, before,
		copyinfo.PageRows, copyinfo.PageBytes)
}

// Stepped is a job that has steps.
type Stepped struct {
	// Queue is the row ID, and Key the job's idempotency key.
	Queue int64
	Key   uuid.UUID
	// Steps and Bytes count them.
	Steps, Bytes int
	// Partition and Offset are the place of the job, or of the copy that a replay has made of it.
	Partition string
	Offset    int64
	// MayRun is false only for a job that has ended.
	MayRun bool
}

// ListStepped returns up to limit jobs of a queue that follow an idempotency key.
func ListStepped(
	ctx context.Context, db *pg.DB, tenant uuid.UUID, queue string, after uuid.UUID, limit int,
) ([]Stepped, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Stepped], sql("list_stepped"), tenant, queue, after, limit)
}

// OrderedStep is a JobStep with its ordinal.
type OrderedStep struct {
	// Ordinal orders the steps of a job.
	Ordinal int32
	JobStep
}

// ReadStepsOf returns the steps of some jobs, job by job.
func ReadStepsOf(ctx context.Context, db *pg.DB, queue int64, jobs []uuid.UUID) ([]OrderedStep, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[OrderedStep], sql("read_steps_of"), queue, jobs)
}

// Signal is a row of waggle.signal.
type Signal struct {
	// Name identifies it, and Request the send that has stored it.
	Name, Request string
	// StoredAt is when that was.
	StoredAt time.Time
	// Sealed says that Body is encrypted.
	Sealed bool
	Body   []byte
}

// ListSignals returns a page of an app's signals that follow a name.
func ListSignals(ctx context.Context, db *pg.DB, app App, after string) ([]Signal, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Signal], sql("list_signals"), app.Tenant, app.Name, after,
		copyinfo.PageRows, copyinfo.PageBytes)
}
