package broker

import (
	"context"
	"errors"

	"github.com/google/uuid"

	"waggle/broker/segment"
)

// topicMarker is where a queue's stored options say that it has been used through the Kafka protocol.
const topicMarker = "kafka"

// ErrUnknownTopic means that a queue does not exist, or that a partition number is not below its keyPartitions.
var ErrUnknownTopic = errors.New("unknown topic or partition")

// UseTopic marks a queue as used through the Kafka protocol, and returns its ID and its number of partitions. From
// then on that number can only grow, and idle partitions are kept.
//
// It never creates a queue. The answer may come from the cache, but is read again unless it has more than partition
// partitions. It returns ErrUnknownTopic if there is no such queue or partition.
func (b *Broker) UseTopic(ctx context.Context, tenant uuid.UUID, name string, partition int) (Topic, error) {
	q, err := b.topicQueue(ctx, queueKey{tenant, name}, partition, segment.Format)
	if err != nil {
		return Topic{}, err
	}
	return Topic{QueueID: q.id, Partitions: q.options.KeyPartitions}, nil
}

// Topic is a queue as the Kafka protocol sees it.
type Topic struct {
	// QueueID is the ID of the queue's row. A queue that is deleted and created again has a new one.
	QueueID int64
	// Partitions is the queue's keyPartitions.
	Partitions int
}

// topicQueue returns a marked queue that has the partition and writes at least the given record format.
func (b *Broker) topicQueue(ctx context.Context, key queueKey, partition int, format int16) (*queue, error) {
	if partition < 0 || !storableName(key.name) {
		return nil, ErrUnknownTopic
	}
	usable := func(q *queue) bool {
		return q.options.topic && q.format >= format && partition < q.options.KeyPartitions
	}
	if q := b.catalog.cached(key); q != nil && usable(q) {
		return q, nil
	}

	var marked int64
	for range maxPlacings {
		q, err := b.catalog.refresh(ctx, key)
		switch {
		case err != nil:
			return nil, err
		case q == nil || partition >= q.options.KeyPartitions:
			return nil, ErrUnknownTopic
		case usable(q):
			return q, nil
		case marked == q.id && q.format < format:
			return nil, errDowngrading
		}

		mark := []byte(`{"` + topicMarker + `":true}`)
		err = b.inTurn(ctx, q.activity, func() error { return b.db.MarkQueue(ctx, q.id, format, mark) })
		if err != nil {
			return nil, err
		}
		marked = q.id
	}
	return nil, errContention
}

// refresh reads the queue's row, whatever is cached. It returns nil if there is none.
func (c *catalog) refresh(ctx context.Context, key queueKey) (*queue, error) {
	if q := c.cached(key); q != nil {
		c.outdated(q)
	}
	return c.find(ctx, key)
}
