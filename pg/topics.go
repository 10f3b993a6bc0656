package pg

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
)

// KafkaUsers returns a group that has Kafka offsets in a topic with that many partitions, if any, and whether a Kafka
// producer has used it within the window.
func (c ConfigureTx) KafkaUsers(ctx context.Context, partitions int, window time.Duration,
) (group string, produced bool, err error) {
	row := c.tx.QueryRow(ctx, statement("kafka_topic_users"), c.queue, partitions, window.Seconds())
	err = row.Scan(&group, &produced)
	return group, produced, err
}

// HiddenPartitions describes a queue that Kafka clients use, and that retains messages which they cannot see.
type HiddenPartitions struct {
	// Tenant and Queue name the queue.
	Tenant, Queue string
	// Visible is its keyPartitions.
	Visible int
	// Count is the number of other partitions that retain messages, up to the limit of the query.
	Count int
	// Example is the name of one of them.
	Example string
}

// HiddenPartitions returns up to limit such queues, and counts up to maxCount partitions of each.
func (e *Examination) HiddenPartitions(ctx context.Context, maxCount, limit int) ([]HiddenPartitions, error) {
	return collect(ctx, e.conn, "examine_topics", pgx.RowToStructByPos[HiddenPartitions], maxCount, limit)
}
