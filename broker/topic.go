package broker

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/options"
	"waggle/broker/segment"
	"waggle/pg"
)

// ErrUnknownTopic means that a queue does not exist, or that a partition number is not below its keyPartitions.
var ErrUnknownTopic = errors.New("unknown topic or partition")

// markCacheAge is how long UseTopic trusts a cached mark. Without the mesh, nothing tells a broker that only serves
// fetches and commits that the mark has been removed.
const markCacheAge = time.Minute

// UseTopic marks a queue as used through the Kafka protocol, and returns its ID and its number of partitions. From
// then on that number can only grow, and idle partitions are kept.
//
// It never creates a queue. The answer may come from the cache, but is read again unless it has more than partition
// partitions. It returns ErrUnknownTopic if there is no such queue or partition.
func (b *Broker) UseTopic(ctx context.Context, tenant uuid.UUID, name string, partition int) (Topic, error) {
	q, err := pg.Reloaded(ctx, b.db, func(ctx context.Context) (*queue, error) {
		key := queueKey{tenant, name}
		if q := b.catalog.cached(key); q != nil && time.Since(q.readAt) > markCacheAge {
			if _, err := b.catalog.refresh(ctx, key); err != nil {
				return nil, err
			}
		}
		return b.topicQueue(ctx, key, partition, segment.Format)
	})
	if err != nil {
		return Topic{}, err
	}
	return Topic{QueueID: q.id, Partitions: q.options.KeyPartitions}, nil
}

// PeekTopic is UseTopic for requests that must not mark the queue.
func (b *Broker) PeekTopic(ctx context.Context, tenant uuid.UUID, name string, partition int) (Topic, error) {
	if partition < 0 || !storableName(name) {
		return Topic{}, ErrUnknownTopic
	}

	q, err := pg.Reloaded(ctx, b.db, func(ctx context.Context) (*queue, error) {
		key := queueKey{tenant, name}
		if q := b.catalog.cached(key); q != nil && partition < q.options.KeyPartitions {
			return q, pg.Rely(ctx, q.history)
		}
		return b.catalog.refresh(ctx, key)
	})
	if err != nil {
		return Topic{}, err
	}
	if q == nil || partition >= q.options.KeyPartitions {
		return Topic{}, ErrUnknownTopic
	}
	return Topic{QueueID: q.id, Partitions: q.options.KeyPartitions}, nil
}

// TopicLookup is Broker.UseTopic or Broker.PeekTopic.
type TopicLookup func(ctx context.Context, tenant uuid.UUID, name string, partition int) (Topic, error)

// TopicSettings returns Options.TopicSettings of a partition's queue, or ErrUnknownTopic. Unless reload is set, it
// answers from the cache if it can, without checking the partition.
func (b *Broker) TopicSettings(ctx context.Context, tenant uuid.UUID, at TopicPartition, reload bool) (string, error) {
	key := queueKey{tenant, at.Topic}
	if q := b.catalog.cached(key); q != nil && !reload {
		return q.options.TopicSettings(), nil
	}
	if at.Partition < 0 || !storableName(at.Topic) {
		return "", ErrUnknownTopic
	}

	ctx, cancel := context.WithTimeout(ctx, dbTimeout)
	defer cancel()
	q, err := b.catalog.refresh(ctx, key)
	if err != nil {
		return "", err
	}
	if q == nil || at.Partition >= q.options.KeyPartitions {
		return "", ErrUnknownTopic
	}
	return q.options.TopicSettings(), nil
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
		return q.options.Topic() && q.format >= format && partition < q.options.KeyPartitions
	}

	var marked int64
	for range maxPlacings {
		if q := b.catalog.cached(key); q != nil && usable(q) {
			return q, pg.Rely(ctx, q.history)
		}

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

		err = b.inTurn(ctx, q.activity, func() error { return b.markTopic(ctx, q, format) })
		if err != nil {
			return nil, err
		}
		marked = q.id
	}
	return nil, errContention
}

// markTopic runs in the queue's turn. It caches the marked queue, so that the callers behind it need not write again.
func (b *Broker) markTopic(ctx context.Context, q *queue, format int16) error {
	if known := b.catalog.newest(q); known.options.Topic() && known.format >= format {
		return nil
	}

	mark := []byte(`{"` + options.TopicMarker + `":true}`)
	if err := b.db.MarkQueue(ctx, q.id, format, mark); err != nil {
		return err
	}
	_, err := b.catalog.refresh(ctx, q.queueKey)
	return err
}

// refresh reads the queue's row, whatever is cached. It returns nil if there is none.
//
// It does not go through the cache, where a concurrent reader could put an older row, and evicts only a deleted queue.
func (c *catalog) refresh(ctx context.Context, key queueKey) (*queue, error) {
	ctx = pg.OneHistory(ctx)
	before := c.cached(key)
	generation := c.generation(key)
	rows, err := c.b.db.FindQueues(ctx, []pg.QueueName{{Tenant: key.tenant, Name: key.name}})
	if err != nil {
		return nil, err
	}
	if len(rows) > 0 {
		return c.store(pg.HistoryOf(ctx), rows[0], generation), nil
	}

	if before != nil {
		c.outdated(before)
	}
	return nil, nil
}
