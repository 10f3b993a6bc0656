package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// Replays counts the jobs of a partition that were replayed for the group or woken, and whose task no round has read.
type Replays struct {
	// Queue is a row ID.
	Queue int64
	// Partition is the name.
	Partition string
	// Task is empty unless they are woken jobs.
	Task string
	// Jobs is at least 1.
	Jobs int64
	// QueuedAt is when the first of them was replayed, and SentAt when the oldest was sent. For woken jobs, both are
	// the time of the first wake.
	QueuedAt, SentAt time.Time
	// IDs has the first row IDs.
	IDs []int64
	// IsPartial says that the queue has reached a bound.
	IsPartial bool
}

// CountReplays returns the partitions with such replays, each with up to so many IDs. The longest wait comes first.
func CountReplays(ctx context.Context, db *pg.DB, queues []Queue, b Bounds, maxIDs int) ([]Replays, error) {
	ids, groups := idsOf(queues)
	return pg.Read(ctx, db, pgx.RowToStructByPos[Replays], sql("count_replays"), ids, groups, b.OpenRows, maxIDs)
}

// Replay is one of the jobs that Replays counts.
type Replay struct {
	// Queue and Partition are row IDs, and Offset is the place of its message.
	Queue, Partition, Offset int64
	// QueuedAt is when it was replayed, and SentAt when it was sent.
	QueuedAt, SentAt time.Time
	// Content is from segment.EncodeLetter, and Sealed says that it is encrypted.
	Content []byte
	Sealed  bool
}

// ReadReplays returns the first of the replays with these IDs, until their contents have maxBytes.
func ReadReplays(ctx context.Context, db *pg.DB, ids []int64, maxBytes int) ([]Replay, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Replay], sql("read_replays"), ids, maxBytes)
}

// Suspended counts the suspended jobs of a task in a queue.
type Suspended struct {
	// Queue is a row ID.
	Queue int64
	// Task is empty for messages without one.
	Task string
	// Jobs is at least 1.
	Jobs int64
	// IsPartial says that the queue has reached a bound.
	IsPartial bool
}

// CountSuspended returns the tasks that have suspended jobs. It needs migration.Steps.
func CountSuspended(ctx context.Context, db *pg.DB, queues []Queue, b Bounds) ([]Suspended, error) {
	ids, _ := idsOf(queues)
	return pg.Read(ctx, db, pgx.RowToStructByPos[Suspended], sql("count_suspended"), ids, b.Suspended, b.Tasks)
}
