package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

// Bounds limit what a survey reads of one queue.
type Bounds struct {
	// OpenRows counts rows of waggle.open_message, and separately those of waggle.replay.
	OpenRows int
	// Suspended counts suspended jobs.
	Suspended int
	// Partitions counts those that are probed.
	Partitions int
	// Tasks counts the names in one result.
	Tasks int
	// Routes counts the combinations of a task and its values.
	Routes int
}

// Rule is the limits and the pause of a task in a queue.
type Rule struct {
	// Queue is a row ID.
	Queue int64
	// Task is the name.
	Task string
	// Limits may be empty.
	Limits taskinfo.Limits
	// Paused and Orphaned are as in schema step 29.
	Paused, Orphaned bool
}

func scanRule(row pgx.CollectableRow) (r Rule, _ error) {
	var plain taskinfo.Limit
	err := row.Scan(&r.Queue, &r.Task, &plain.Concurrency, &plain.Rate, &plain.By, &r.Limits, &r.Paused, &r.Orphaned)
	r.Limits = taskinfo.StoredLimits(plain, r.Limits)
	return r, err
}

// ReadRules returns the tasks that have a rule.
func ReadRules(ctx context.Context, db *pg.DB, queues []Queue) ([]Rule, error) {
	ids, _ := idsOf(queues)
	return pg.Read(ctx, db, scanRule, sql("read_rules"), ids)
}

// Workers counts the connected workers that have registered a task in a queue.
type Workers struct {
	// Queue is a row ID.
	Queue int64
	// Task is the name.
	Task string
	// Count is 0 if all have left.
	Count int
}

// CountWorkers returns the tasks that had a worker during the time recent. A worker counts for the time connected.
func CountWorkers(
	ctx context.Context, db *pg.DB, queues []Queue, connected, recent time.Duration, b Bounds,
) ([]Workers, error) {
	ids, _ := idsOf(queues)
	scan := pgx.RowToStructByPos[Workers]
	return pg.Read(ctx, db, scan, sql("count_workers"), ids, connected.Seconds(), recent.Seconds(), b.Tasks)
}

// OlderWorkers counts the connected workers of a queue that have not registered.
type OlderWorkers struct {
	// Queue is a row ID.
	Queue int64
	// Count may be 0.
	Count int
}

// CountOlderWorkers returns a row for each queue.
func CountOlderWorkers(ctx context.Context, db *pg.DB, queues []Queue) ([]OlderWorkers, error) {
	ids, _ := idsOf(queues)
	return pg.Read(ctx, db, pgx.RowToStructByPos[OlderWorkers], sql("count_older_workers"), ids)
}

// Open counts the open messages of a task in a queue.
type Open struct {
	// Queue is a row ID.
	Queue int64
	// Task is empty for messages without one, and nil for those that no round has classified.
	Task *string
	// Queued, Running, Retrying, Failing and MostFailures are as in client.TaskBacklog.
	Queued, Running, Retrying, Failing int64
	MostFailures                       int
	// QueuedAt is since when the oldest queued one waits, and SentAt when the oldest of all was sent. Both may be nil.
	QueuedAt, SentAt *time.Time
	// IsPartial says that the queue has reached a bound.
	IsPartial bool
}

// CountOpen returns the tasks that have open messages.
func CountOpen(ctx context.Context, db *pg.DB, queues []Queue, b Bounds) ([]Open, error) {
	ids, groups := idsOf(queues)
	return pg.Read(ctx, db, pgx.RowToStructByPos[Open], sql("count_open"), ids, groups, b.OpenRows, b.Tasks)
}

// Unread is the part of a partition that a group has not read.
type Unread struct {
	// Queue is a row ID.
	Queue int64
	// Partition is the name.
	Partition string
	// First is the first unread offset, and End follows the last.
	First, End int64
	// SentAt and Bytes describe the segment at First. SentAt may be nil.
	SentAt *time.Time
	Bytes  int
	// Cancelled counts the messages that will not be delivered. CancelledOffsets has the first of them, in order.
	Cancelled        int64
	CancelledOffsets []int64
	// IsPartial says that the queue has reached a bound. The partition may then have nothing unread.
	IsPartial bool
}

// Jobs counts the unread messages that will be delivered.
func (u Unread) Jobs() int64 { return u.End - u.First - u.Cancelled }

// FindUnread returns the partitions with unread messages, each with up to so many cancelled offsets.
func FindUnread(ctx context.Context, db *pg.DB, queues []Queue, b Bounds, offsets int) ([]Unread, error) {
	ids, groups := idsOf(queues)
	return pg.Read(ctx, db, pgx.RowToStructByPos[Unread], sql("find_unread"), ids, groups, b.Partitions, offsets)
}
