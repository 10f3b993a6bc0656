package store

import (
	"bytes"
	"context"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/grant"
	"waggle/internal/storage/objectref"
	"waggle/pg"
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
func ListQueues(ctx context.Context, db *pg.DB, tenant uuid.UUID, name *string) ([]ListedQueue, error) {
	var granted []string
	if name == nil { // the caller has authorized a queue that it names
		granted = grant.Inspectable(ctx)
	}
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[ListedQueue], sql("list_queues"),
		[16]byte(tenant), name, granted)
}

// QueueNeighbours is how many queues ListQueuesNear returns before a name, and from it on.
const QueueNeighbours = 25

// ListQueuesNear returns the tenant's queues around a name, in alphabetical order. It is ListQueues for a name that is
// empty or that PostgreSQL cannot store.
func ListQueuesNear(ctx context.Context, db *pg.DB, tenant uuid.UUID, near string) ([]ListedQueue, error) {
	if near == "" || !utf8.ValidString(near) || strings.Contains(near, "\x00") {
		return ListQueues(ctx, db, tenant, nil)
	}
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[ListedQueue], sql("list_queues_near"),
		[16]byte(tenant), near, grant.Inspectable(ctx), QueueNeighbours)
}

// ListAllQueues returns the queues of all tenants, newest first.
func ListAllQueues(ctx context.Context, db *pg.DB) ([]ListedQueue, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[ListedQueue], sql("list_queues"), nil, nil, nil)
}

// ListedPartition is a partition row as people see it.
type ListedPartition struct {
	ID        int64
	Name      string
	CreatedAt time.Time
}

// ListPartitions returns the partitions of a queue by name.
func ListPartitions(ctx context.Context, db *pg.DB, queue int64) ([]ListedPartition, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[ListedPartition], sql("list_partitions"), queue)
}

// MessageCounts are what a log retains and how far it has been consumed. Partition is 0 where a queue was summed up.
// Completed are the retained messages that nobody waits for; Consumed counts from the log's beginning, as QueueCounts
// has it.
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
func CountMessages(ctx context.Context, db *pg.DB, queues []int64, byPartition bool) ([]MessageCounts, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[MessageCounts], sql("count_messages"),
		queues, byPartition)
}

// CountedMessages returns what the last statistics pass knew of the queue's partitions. It costs the same however much
// they retain. The time of the oldest segment is not among it.
func CountedMessages(ctx context.Context, db *pg.DB, queue int64) ([]MessageCounts, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[MessageCounts], sql("counted_messages"), queue)
}

// QueueCounts are the counters of a queue as of the last pass.
type QueueCounts struct {
	Queue      int64
	Partitions int64
	Segments   int64
	Messages   int64
	Bytes      int64
	Pending    int64
	Processing int64
	// Consumed is how far everybody is who counts, over all partitions. What retention takes does not lower it.
	Consumed int64
	// SuspendedBytes is the size of its suspended and woken jobs. It is outdated unless the queue has a size limit.
	SuspendedBytes int64
}

// ReadQueueCounts returns the counters of those of the queues that a pass has seen.
func ReadQueueCounts(ctx context.Context, db *pg.DB, queues []int64) ([]QueueCounts, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[QueueCounts], sql("statistics_queues"), queues)
}

// Liveness is how many partitions of a queue were written to lately. Oldest and Newest bound the times of their last
// writes; nil when nothing was ever written.
type Liveness struct {
	Queue           string
	Namespace, Task string
	Partitions      int64
	LastHour        int64
	LastDay         int64
	LastWeek        int64
	CreatedLastDay  int64
	Oldest, Newest  *time.Time
	Pending         int64
}

// PartitionLiveness lists the tenant's queues with most partitions as of the last pass, limit of them at most.
func PartitionLiveness(ctx context.Context, db *pg.DB, tenant uuid.UUID, limit int) ([]Liveness, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[Liveness], sql("partition_liveness"), tenant, limit,
		grant.Inspectable(ctx))
}

// ObjectBytes returns, by queue ID, the size of the objects in use. It sends no statement unless one of the queues has
// been tiered.
func ObjectBytes(ctx context.Context, db *pg.DB, queues []ListedQueue) (map[int64]int64, error) {
	var tiered []int64
	for i := range queues {
		if bytes.Contains(queues[i].Options, []byte(objectref.TieredMarker)) {
			tiered = append(tiered, queues[i].ID)
		}
	}
	sizes := map[int64]int64{}
	if len(tiered) == 0 {
		return sizes, nil
	}

	var queue, size int64
	err := pg.ForEach(ctx, db.General(), sql("object_bytes"), []any{tiered}, []any{&queue, &size}, func() error {
		sizes[queue] = size
		return nil
	})
	return sizes, err
}
