package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/grant"
	"waggle/internal/lib/topicpattern"
	"waggle/pg"
)

// ListedGroup is a group in one queue, and how far it is behind there.
type ListedGroup struct {
	Name  string
	Queue string
	// Cursors counts its rows, Behind the partitions in which it has something to consume.
	Cursors int64
	Behind  int64
	Records int64
	// Seconds is the age of the oldest record to consume.
	Seconds      float64
	RegisteredAt *time.Time
	StartMode    pg.StartMode
	StartAt      *time.Time
	Conflation   bool
	ListedSettings
}

// ListedSettings are a group's settings.
type ListedSettings struct {
	// Delivery is partition, key or message.
	Delivery string
	// MaxInFlight and RatePerSecond are 0 without a limit.
	MaxInFlight   int
	RatePerSecond float64
	// Paused keeps the group's pops empty.
	Paused bool
	// Topics and Filter select the group's messages. DescribeGroup sets them only in the first row of each queue.
	Topics topicpattern.List
	Filter string
	// MaxOpen and the next three are as in JobSettings.
	MaxOpen                 int
	Fair                    bool
	MaxInFlightPerPartition int
	HistorySeconds          int
}

// ListGroups returns the groups of a tenant by name and queue, of all queues or of the one with the name.
func ListGroups(ctx context.Context, db *pg.DB, tenant uuid.UUID, queue *string) ([]ListedGroup, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[ListedGroup], sql("list_groups"), [16]byte(tenant), queue,
		grant.Inspectable(ctx))
}

// LaggingPartition is a partition in which a group has had something to consume for a while.
type LaggingPartition struct {
	Group       string
	Queue       string
	Partition   string
	PartitionID int64
	Records     int64
	Seconds     float64
	Oldest      time.Time
}

// ListLagging returns the partitions of a tenant in which a group is behind by that time or more, the worst first.
func ListLagging(
	ctx context.Context, db *pg.DB, tenant uuid.UUID, behind time.Duration, limit int,
) ([]LaggingPartition, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[LaggingPartition], sql("list_lagging"),
		[16]byte(tenant), behind.Seconds(), limit, grant.Inspectable(ctx))
}

// GroupPlace is where a group stands in a partition. Partition is nil for a queue that has none.
type GroupPlace struct {
	Queue      string
	Conflation bool
	Partition  *string
	Consumed   int64
	Records    int64
	Seconds    float64
	Leased     bool
	// Uncommitted says that a Kafka assignment has set the position, and no member has committed since.
	Uncommitted bool
	ListedSettings
}

// DescribeGroup returns where the group stands in the partitions of its queues.
func DescribeGroup(ctx context.Context, db *pg.DB, tenant uuid.UUID, group string, limit int) ([]GroupPlace, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[GroupPlace], sql("describe_group"),
		[16]byte(tenant), group, limit,
		grant.Inspectable(ctx))
}

// DepthRow is what a group has before it in a queue, and in one of its partitions. Partition is nil for a queue that
// has none.
type DepthRow struct {
	Conflation        bool
	Pending           int64
	Processing        int64
	PartitionsPending int64
	PartitionsReady   int64

	Partition           *string
	PartitionPending    int64
	PartitionProcessing int64
}

// MeasureDepth returns a row for each of the first partitions, all with the sums over all of them; none when there is
// no such queue.
func MeasureDepth(
	ctx context.Context, db *pg.DB, queue pg.QueueName, group string, partitions int,
) ([]DepthRow, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[DepthRow], sql("measure_depth"),
		[16]byte(queue.Tenant), queue.Name, group, partitions)
}
