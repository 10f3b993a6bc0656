package topic

import (
	"context"
	"strconv"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/segment"
	"waggle/pg"
)

// UseTopic marks a queue as used through the Kafka protocol, and returns its ID and its number of partitions. From
// then on that number can only grow, and idle partitions are kept.
//
// It never creates a queue. The answer may come from the cache, but is read again unless it has more than partition
// partitions. It returns ErrUnknownTopic if there is no such queue or partition.
func (svc *Service) UseTopic(ctx context.Context, tenant uuid.UUID, name string, partition int) (Topic, error) {
	q, err := pg.Reloaded(ctx, svc.db, func(ctx context.Context) (*catalog.Queue, error) {
		key := catalog.QueueKey{Tenant: tenant, Name: name}
		if q := svc.catalog.Cached(key); q != nil && time.Since(q.ReadAt) > svc.timing.MarkAge {
			if _, err := svc.catalog.Refresh(ctx, key); err != nil {
				return nil, err
			}
		}
		return svc.produces.TopicQueue(ctx, key, partition, segment.Format)
	})
	if err != nil {
		return Topic{}, err
	}
	return Topic{QueueID: q.ID, Partitions: q.Options.KeyPartitions}, nil
}

// PeekTopic is UseTopic for requests that must not mark the queue.
func (svc *Service) PeekTopic(ctx context.Context, tenant uuid.UUID, name string, partition int) (Topic, error) {
	if partition < 0 || !contract.ValidName(name) {
		return Topic{}, contract.ErrUnknownTopic
	}

	q, err := pg.Reloaded(ctx, svc.db, func(ctx context.Context) (*catalog.Queue, error) {
		key := catalog.QueueKey{Tenant: tenant, Name: name}
		if q := svc.catalog.Cached(key); q != nil && partition < q.Options.KeyPartitions {
			return q, pg.Rely(ctx, q.History)
		}
		return svc.catalog.Refresh(ctx, key)
	})
	if err != nil {
		return Topic{}, err
	}
	if q == nil || partition >= q.Options.KeyPartitions {
		return Topic{}, contract.ErrUnknownTopic
	}
	return Topic{QueueID: q.ID, Partitions: q.Options.KeyPartitions}, nil
}

// TopicLookup is Broker.UseTopic or Broker.PeekTopic.
type TopicLookup func(ctx context.Context, tenant uuid.UUID, name string, partition int) (Topic, error)

// TopicSettings returns Options.TopicSettings of a partition's queue, or ErrUnknownTopic. Unless reload is set, it
// answers from the cache if it can, without checking the partition.
func (svc *Service) TopicSettings(
	ctx context.Context, tenant uuid.UUID, at TopicPartition, reload bool,
) (string, error) {
	key := catalog.QueueKey{Tenant: tenant, Name: at.Topic}
	if q := svc.catalog.Cached(key); q != nil && !reload {
		return q.Options.TopicSettings(), nil
	}
	if at.Partition < 0 || !contract.ValidName(at.Topic) {
		return "", contract.ErrUnknownTopic
	}

	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()
	q, err := svc.catalog.Refresh(ctx, key)
	if err != nil {
		return "", err
	}
	if q == nil || at.Partition >= q.Options.KeyPartitions {
		return "", contract.ErrUnknownTopic
	}
	return q.Options.TopicSettings(), nil
}

// Topic is a queue as the Kafka protocol sees it.
type Topic struct {
	// QueueID is the ID of the queue's row. A queue that is deleted and created again has a new one.
	QueueID int64
	// Partitions is the queue's keyPartitions.
	Partitions int
}

// AnnounceProduced wakes the consumers of a partition on all brokers, and counts records that the caller has appended.
func (svc *Service) AnnounceProduced(tenant uuid.UUID, at TopicPartition, records int) {
	partition := strconv.Itoa(at.Partition)
	svc.dispatcher.Wakes().HandleWake(&tenant, at.Topic, partition)
	svc.commits.Announce(catalog.QueueKey{Tenant: tenant, Name: at.Topic}, partition, records)
}
