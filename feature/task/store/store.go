// Package store holds the SQL of unique jobs.
package store

import (
	"context"
	"embed"
	"encoding/json"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sqlfs"
	"waggle/internal/storage/sweep"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Holder names a job that holds a value. Its JSON form is stored.
type Holder struct {
	// Queue is the queue's name.
	Queue string `json:"queue"`
	// Partition is as in the push.
	Partition string `json:"partition"`
	// TransactionID is that of the request which created the job.
	TransactionID string `json:"transaction_id"`
	// MessageID is the one under which its place is recorded.
	MessageID uuid.UUID `json:"message_id"`
	// TimerKey finds it while it is delayed.
	TimerKey string `json:"timer_key"`
}

// Value is a row of waggle.unique_job.
type Value struct {
	// Owner is the subject of the last submit that changed the row.
	Owner []byte
	// Request is that submit's transaction ID.
	Request string
	// Jobs has the newest first.
	Jobs []Holder
	// Waiting says that the newest is a timer which is not due. It is not stored.
	Waiting bool
}

// Find returns the zero Value if there is no row.
func Find(ctx context.Context, db *pg.DB, tenant uuid.UUID, digest []byte) (Value, error) {
	found, err := pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[Value], sql("find"), tenant, digest)
	if len(found) == 0 {
		return Value{}, err
	}
	return found[0], nil
}

// Replace stores next, unless the row has another newest job than old, or another request than one that is given.
func Replace(
	ctx context.Context, tx pg.Tx, tenant uuid.UUID, digest []byte, old, next *Value, lastRequest *string,
) (bool, error) {
	var expected uuid.UUID
	if len(old.Jobs) > 0 {
		expected = old.Jobs[0].MessageID
	}
	jobs, err := json.Marshal(next.Jobs)
	if err != nil {
		return false, err
	}

	tag, err := tx.Exec(ctx, sql("replace"),
		tenant, digest, expected, next.Jobs[0].MessageID, next.Owner, next.Request, string(jobs), lastRequest)
	return tag.RowsAffected() > 0, err
}

// LockWaiting locks the job's timer, and reports false if that is due or gone.
func LockWaiting(ctx context.Context, tx pg.Tx, tenant uuid.UUID, job Holder) (bool, error) {
	tag, err := tx.Exec(ctx, sql("lock_waiting"), tenant, job.Queue, job.TimerKey, job.MessageID)
	return tag.RowsAffected() > 0, err
}

// Expire deletes a batch of values whose jobs have left no record.
func Expire(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, err error) {
	const batch = 2000
	return sweep.Run(ctx, fenced, sql("expire"), batch)
}
