// Package store holds the SQL that finds jobs, reads their history and expires it. All of it needs schema step 23.
package store

import (
	"context"
	"embed"
	"encoding/binary"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	timerstore "waggle/feature/timer/store"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/storage/sqlfs"
	"waggle/internal/storage/sweep"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// readOne returns nil if the statement finds no row.
func readOne[T any](ctx context.Context, db *pg.DB, name string, arguments ...any) (*T, error) {
	found, err := pg.Read(ctx, db, pgx.RowToAddrOfStructByPos[T], sql(name), arguments...)
	if len(found) == 0 {
		return nil, err
	}
	return found[0], err
}

// Scope is what the names in a request stand for. The IDs are 0 for rows that do not exist.
type Scope struct {
	// Queue and Group are row IDs.
	Queue, Group int64
	// Options are the queue's.
	Options []byte
	// Delivery is the group's stored mode, or "unset".
	Delivery string
	// TimerID is the timer's message ID, or nil if there is no timer.
	TimerID *uuid.UUID
	// TimerDead says that the timer will not be tried again.
	TimerDead bool
	// TimerError is why it last failed to fire.
	TimerError string
	// DeliverAt is set if the timer exists, and CancelledAt if one with its key has been cancelled.
	DeliverAt, CancelledAt *time.Time
}

// FindScope reads a tenant's queue, one of its groups and one of its timers. The timer's key may be empty.
func FindScope(ctx context.Context, db *pg.DB, tenant uuid.UUID, queue, group, timerKey string) (*Scope, error) {
	return readOne[Scope](ctx, db, "find_scope", [16]byte(tenant), queue, group, timerKey)
}

// Slot describes an offset of a partition.
type Slot struct {
	// Partition is the partition's name.
	Partition string
	// CreatedAt is when the message there was appended, or nil unless the log still has its segment.
	CreatedAt *time.Time
}

// FindSlot returns nil unless the partition is the queue's.
func FindSlot(ctx context.Context, db *pg.DB, queue, partition, offset int64) (*Slot, error) {
	return readOne[Slot](ctx, db, "find_slot", queue, partition, offset)
}

// Sighting is the latest trace of a transaction ID.
type Sighting struct {
	// Offset is the message's position.
	Offset int64
	// At is when the trace was made.
	At time.Time
}

// FindInHistory returns nil unless the group's history of the partition has the transaction ID.
func FindInHistory(ctx context.Context, db *pg.DB, job jobinfo.Place) (*Sighting, error) {
	hash := binary.BigEndian.AppendUint64(nil, jobinfo.HashID(job.TransactionID))
	return readOne[Sighting](ctx, db, "find_in_history", job.Group, job.Partition, hash)
}

// CancelTimer deletes the timer of a delayed job, and remembers that. It reports false if there is no such timer.
func CancelTimer(
	ctx context.Context, db *pg.DB, tenant uuid.UUID, queue, timerKey string, id uuid.UUID,
) (found bool, err error) {
	err = db.Write(ctx, func(tx pg.Tx) error {
		timer := timerstore.ID{Tenant: tenant, Queue: queue, Key: timerKey}
		if err := timerstore.KeepCancelled(ctx, tx, timer, id); err != nil {
			return err
		}

		tag, err := tx.Exec(ctx, sql("cancel_timer"), [16]byte(tenant), queue, timerKey, id)
		found = tag.RowsAffected() > 0
		audit.Count(tx, "jobs", tag.RowsAffected())
		if found {
			_, err = tx.Exec(ctx, sql("record_cancelled"), tenant, queue, timerKey, id)
		}
		return err
	})
	return found, err
}

// HistoryRow is a row of waggle.message_history. Schema step 23 describes the columns.
type HistoryRow struct {
	// IsProgress marks the row of progress.
	IsProgress bool
	// Members has a bit for each message.
	Members int64
	// Attempt is 0 unless an attempt has ended.
	Attempt int
	// StartedAt and EndedAt are that attempt's times.
	StartedAt, EndedAt *time.Time
	// Outcome is how it ended.
	Outcome jobinfo.Outcome
	// State is empty unless the job was settled.
	State jobinfo.State
	// Sealed says that Body is encrypted.
	Sealed bool
	// IsOmitted says that Body is nil, because it has a large result.
	IsOmitted bool
	// Body is from jobinfo.EncodeBody.
	Body []byte
}

// ReadHistory returns a job's progress and its latest rows, oldest first. It leaves out those that have expired.
// Only the last row can have a large body: if largeResult is set, or if it is a failure, whose error is in there.
func ReadHistory(ctx context.Context, db *pg.DB, job jobinfo.Place, largeResult bool) ([]HistoryRow, error) {
	bit := job.Offset % jobinfo.RowSpan
	return pg.Read(ctx, db, pgx.RowToStructByPos[HistoryRow], sql("read_history"),
		job.Group, job.Partition, job.Offset-bit, bit, jobinfo.MaxAttempts+1, jobinfo.LargeBodyBytes, largeResult)
}

// Expire deletes one batch each of history, cancelled messages and cancelled timers that are no longer needed.
func Expire(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, err error) {
	const batch = 2000
	return sweep.Run(ctx, fenced, sql("expire"), batch)
}
