package pg

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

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

func measureLag(ctx context.Context, db Querier, queues []int64, limit int) (lags []GroupLag, groups int, err error) {
	lags, err = collect(ctx, db, "measure_lag", func(row pgx.CollectableRow) (l GroupLag, err error) {
		err = row.Scan((*[16]byte)(&l.Tenant), &l.Queue, &l.Group, &l.Records, &l.Seconds, &groups)
		return l, err
	}, limit, queues)
	return lags, groups, err
}
