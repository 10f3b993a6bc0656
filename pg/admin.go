package pg

import (
	"context"
	"strings"
	"time"
	"unicode/utf8"

	"waggle/internal/domain/grant"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

// ListedQueue is a queue row as people see it.
type ListedQueue struct {
	ID        int64
	Name      string
	Namespace string
	Task      string
	// Options is a JSON object with the options that were ever set.
	Options   []byte
	Version   int64
	CreatedAt time.Time
}

// ListQueues returns the queues of a tenant, newest first, or only the one with the name.
func (d *DB) ListQueues(ctx context.Context, tenant uuid.UUID, name *string) ([]ListedQueue, error) {
	var granted []string
	if name == nil { // the caller has authorized a queue that it names
		granted = grant.Inspectable(ctx)
	}
	return collect(ctx, d.pool, "list_queues", pgx.RowToStructByPos[ListedQueue], [16]byte(tenant), name, granted)
}

// QueueNeighbours is how many queues ListQueuesNear returns before a name, and from it on.
const QueueNeighbours = 25

// ListQueuesNear returns the tenant's queues around a name, in alphabetical order. It is ListQueues for a name that is
// empty or that PostgreSQL cannot store.
func (d *DB) ListQueuesNear(ctx context.Context, tenant uuid.UUID, near string) ([]ListedQueue, error) {
	if near == "" || !utf8.ValidString(near) || strings.Contains(near, "\x00") {
		return d.ListQueues(ctx, tenant, nil)
	}
	return collect(ctx, d.pool, "list_queues_near", pgx.RowToStructByPos[ListedQueue],
		[16]byte(tenant), near, grant.Inspectable(ctx), QueueNeighbours)
}

// ListAllQueues returns the queues of all tenants, newest first.
func (d *DB) ListAllQueues(ctx context.Context) ([]ListedQueue, error) {
	return collect(ctx, d.pool, "list_queues", pgx.RowToStructByPos[ListedQueue], nil, nil, nil)
}

// ListedPartition is a partition row as people see it.
type ListedPartition struct {
	ID        int64
	Name      string
	CreatedAt time.Time
}

// ListPartitions returns the partitions of a queue by name.
func (d *DB) ListPartitions(ctx context.Context, queue int64) ([]ListedPartition, error) {
	return collect(ctx, d.pool, "list_partitions", pgx.RowToStructByPos[ListedPartition], queue)
}

// MessageCounts are what a log retains and how far it has been consumed. Partition is 0 where a queue was summed up.
// Completed are the retained messages that nobody waits for; Consumed counts from the log's beginning, as QueueCounts has it.
type MessageCounts struct {
	Queue      int64
	Partition  int64
	Partitions int64
	Segments   int64
	Messages   int64
	Bytes      int64
	Pending    int64
	Processing int64
	Completed  int64
	Consumed   int64
	DeadLetter int64
	Oldest     *time.Time
	Newest     *time.Time
}

// CountMessages counts for each of the queues, or for each of their partitions. A queue without partitions is absent.
func (d *DB) CountMessages(ctx context.Context, queues []int64, byPartition bool) ([]MessageCounts, error) {
	return collect(ctx, d.pool, "count_messages", pgx.RowToStructByPos[MessageCounts], queues, byPartition)
}

// CountedMessages returns what the last statistics pass knew of the queue's partitions. It costs the same however much they retain. The
// time of the oldest segment is not among it.
func (d *DB) CountedMessages(ctx context.Context, queue int64) ([]MessageCounts, error) {
	return collect(ctx, d.pool, "counted_messages", pgx.RowToStructByPos[MessageCounts], queue)
}

// DeadLetterPage says which dead letters to list. Queue and Group bind where they are not nil.
type DeadLetterPage struct {
	Tenant   uuid.UUID
	Queue    *string
	Group    *string
	Limit    int
	Offset   int
	MaxBytes int64
}

// ListedDeadLetter is a dead letter with the names that belong to it.
type ListedDeadLetter struct {
	ID            int64
	Queue         string
	Partition     string
	PartitionID   int64
	Group         string
	TransactionID string
	ProducerSub   string
	Payload       []byte
	Error         []byte
	RetryCount    int32
	FailedAt      time.Time
	QueueID       int64
	Offset        int64
	// Sealed says that Payload is encrypted.
	Sealed bool
	// PushedAt is nil where an older build wrote the letter.
	PushedAt *time.Time
}

// ListDeadLetters returns a page of dead letters, newest first. The page ends early where its payloads would exceed
// MaxBytes, but has at least one row if there is one.
func (d *DB) ListDeadLetters(ctx context.Context, page DeadLetterPage) ([]ListedDeadLetter, error) {
	return collect(ctx, d.pool, "list_dead_letters", pgx.RowToStructByPos[ListedDeadLetter],
		[16]byte(page.Tenant), page.Queue, page.Group, page.Limit, page.Offset, page.MaxBytes, grant.Inspectable(ctx))
}

// GroupLag is how far a group is behind in a queue.
type GroupLag struct {
	Tenant  uuid.UUID
	Queue   string
	Group   string
	Records int64
	Seconds float64
}

// MeasureLag returns the groups that are furthest behind, at most limit, and how many groups there are. It measures the
// queues with these IDs, or all for nil. Pending replays count in any queue.
func (d *DB) MeasureLag(ctx context.Context, queues []int64, limit int) (lags []GroupLag, groups int, err error) {
	lags, groups, err = measureLag(ctx, d.pool, queues, limit)
	if err != nil {
		return nil, 0, err
	}

	replays, err := d.PendingReplays(ctx, PendingReplayFilter{})
	lags = withReplayLag(lags, replays, limit)
	return lags, max(groups, len(lags)), err
}

func measureLag(ctx context.Context, db querier, queues []int64, limit int) (lags []GroupLag, groups int, err error) {
	lags, err = collect(ctx, db, "measure_lag", func(row pgx.CollectableRow) (l GroupLag, err error) {
		err = row.Scan((*[16]byte)(&l.Tenant), &l.Queue, &l.Group, &l.Records, &l.Seconds, &groups)
		return l, err
	}, limit, queues)
	return lags, groups, err
}
