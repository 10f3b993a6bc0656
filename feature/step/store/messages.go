package store

import (
	"context"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/stepinfo"
	"waggle/internal/storage/sweep"
	"waggle/pg"
)

// All statements of this file need migration.Workflows.

// AwaitedTopics returns the Awaits of a job's wait for a message. It begins with the job's key, so that a send finds
// the job's waits in the index of that column.
func AwaitedTopics(job uuid.UUID, topics []string) string {
	return job.String() + "\n" + strings.Join(topics, "\n")
}

// TopicsOf reverses AwaitedTopics.
func TopicsOf(awaits string) []string { return strings.Split(awaits, "\n")[1:] }

// NewMessage is a message to store.
type NewMessage struct {
	// Queue is the row ID of the job's queue, and Job its idempotency key.
	Queue int64
	Job   uuid.UUID
	// TimerKey is set for a delayed job. Otherwise Partition and Offset are its place.
	TimerKey          string
	Partition, Offset int64
	// ID and Topic are the sender's.
	ID, Topic string
	// Value is a stepinfo.Message.
	Value Value
	// StoredAt is nil unless it is being copied. Its job may then have neither a timer nor a place.
	StoredAt *time.Time
}

// InsertedMessage is the result of InsertMessage. The zero value says that the mailbox is full.
type InsertedMessage struct {
	// WasKnown says that the job has been sent a message with this ID before.
	WasKnown bool
	// IsStored says that this call has stored it.
	IsStored bool
	// IsAwaited says that the job may be suspended for it.
	IsAwaited bool
}

// InsertMessage adds a statement that follows LockApp. The batch sets the result.
func InsertMessage(batch *pgx.Batch, m *NewMessage, result *InsertedMessage) {
	insertMessage(batch, m, stepinfo.MaxUnread, stepinfo.MaxBytes, result)
}

func insertMessage(batch *pgx.Batch, m *NewMessage, maxUnread, maxBytes int, result *InsertedMessage) {
	queued := batch.Queue(sql("insert_message"), m.Queue, m.Job, m.ID, m.Topic, m.Value.Body, m.Value.Sealed,
		m.Value.Size, maxUnread, maxBytes, m.TimerKey, m.Partition, m.Offset, m.StoredAt)
	queued.QueryRow(func(row pgx.Row) error { return row.Scan(&result.WasKnown, &result.IsStored, &result.IsAwaited) })
}

// HasMessage reports whether a job has been sent a message with the ID.
func HasMessage(ctx context.Context, db *pg.DB, queue int64, job uuid.UUID, id string) (bool, error) {
	return pg.ReadValue[bool](ctx, db, sql("has_message"), queue, job, id)
}

// ExpireMailboxes deletes a batch of the messages of jobs of which nothing else is kept.
func ExpireMailboxes(ctx context.Context, db sweep.Transactor) (rows int64, more bool, err error) {
	return sweep.Run(ctx, db, sql("expire_mailboxes"), expiryBatch)
}
