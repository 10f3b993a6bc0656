package pg

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// SQSCountQuery selects what CountSQSMessages counts.
type SQSCountQuery struct {
	// Queue names the queue.
	Queue QueueName
	// QueueID is the ID of its row.
	QueueID int64
	// Group is the consumer group of SQS consumers. If it does not exist, it has settled nothing.
	Group string
	// DelaySeconds is the queue's delayedProcessing.
	DelaySeconds int64
	// Compacted says that the log may have gaps.
	Compacted bool
	// WithTimers includes held timers, which cost a row each.
	WithTimers bool
}

// SQSCounts are a queue's messages that one group has not settled.
type SQSCounts struct {
	// Visible messages have no live lease and no delay.
	Visible int64
	// Leased messages have a lease that has not expired.
	Leased int64
	// Delayed messages wait for their timer, for the queue's delayedProcessing or for a retry.
	Delayed int64
}

// CountSQSMessages counts in one snapshot.
func (d *DB) CountSQSMessages(ctx context.Context, q SQSCountQuery) (SQSCounts, error) {
	prefix := HeldTimerPrefix(q.QueueID)
	rows, err := Read(ctx, d, pgx.RowToStructByPos[SQSCounts], statement("count_sqs_messages"),
		q.QueueID, q.Group, q.DelaySeconds, q.Compacted,
		q.WithTimers, [16]byte(q.Queue.Tenant), q.Queue.Name, prefix, PrefixEnd(prefix))
	if err != nil {
		return SQSCounts{}, fmt.Errorf("count messages: %w", err)
	}
	return rows[0], nil
}
