package topic

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/options"
	"waggle/broker/segment"
	"waggle/pg"
)

// ErrMessageDelivery refuses Kafka offsets to a group with key or message delivery.
var ErrMessageDelivery = errors.New("the group uses key or message delivery, which Kafka clients cannot share")

// DefaultTopicPartitions returns the keyPartitions of a queue whose stored options have none.
func DefaultTopicPartitions() int { return options.Default.KeyPartitions }

// AddTopicGroup creates what a Kafka group's cursors refer to: the topic's partitions with those numbers, and the
// group's row, which it does not register. Numbers that the topic does not have are ignored.
//
// It reads the queue again, and otherwise is like UseTopic. It may also return ErrLimit or ErrMessageDelivery.
func (svc *Service) AddTopicGroup(ctx context.Context, tenant uuid.UUID, name, group string, numbers []int32,
) (Topic, error) {
	ctx = pg.OneHistory(ctx)
	key := catalog.QueueKey{Tenant: tenant, Name: name}
	if cached := svc.catalog.Cached(key); cached != nil {
		svc.catalog.Evict(cached)
	}
	q, err := svc.produces.TopicQueue(ctx, key, 0, segment.Format)
	if err != nil {
		return Topic{}, err
	}

	if err := svc.pinTopicGroup(ctx, tenant, q.ID, group); err != nil {
		return Topic{}, err
	}
	if err := svc.addTopicPartitions(ctx, tenant, q, numbers); err != nil {
		return Topic{}, err
	}
	return Topic{QueueID: q.ID, Partitions: q.Options.KeyPartitions}, nil
}

// DeleteTopicGroup is DeleteGroup for Kafka clients: it keeps the positions that other protocols use, and their group.
// It reports whether it has deleted anything. The caller checks the grants.
func (svc *Service) DeleteTopicGroup(ctx context.Context, tenant uuid.UUID, name, group string) (bool, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), svc.timing.DeleteGroup)
	defer cancel()

	moved, gone, err := svc.db.DeleteKafkaGroup(ctx, pg.QueueName{Tenant: tenant, Name: name}, group)
	if errors.Is(err, pg.ErrNoQueue) || errors.Is(err, pg.ErrNoGroup) {
		return false, nil
	}
	if err != nil {
		return false, contract.MarkUnreachable(err)
	}

	changed := gone || moved.Cursors > 0
	if changed {
		svc.dispatcher.Wakes().CursorsMoved(tenant, name, group, moved, gone)
	}
	return changed, nil
}

func (svc *Service) pinTopicGroup(ctx context.Context, tenant uuid.UUID, queueID int64, name string) error {
	group, found, err := svc.db.FindGroup(ctx, queueID, name)
	if err != nil {
		return err
	}

	if !found {
		if err := svc.limits.Admit(ctx, tenant, pg.TenantCounts{Groups: 1}); err != nil {
			return err
		}
		group, err = svc.db.PinGroup(ctx, queueID, name)
	}

	switch {
	case errors.Is(err, pg.ErrNoQueue):
		return contract.ErrUnknownTopic
	case err == nil && pg.TracksMessages(group.ID):
		return ErrMessageDelivery
	}
	return err
}

func (svc *Service) addTopicPartitions(ctx context.Context, tenant uuid.UUID, q *catalog.Queue, numbers []int32) error {
	var keys []catalog.PartitionKey
	for _, number := range slices.Compact(slices.Sorted(slices.Values(numbers))) {
		if number >= 0 && int(number) < q.Options.KeyPartitions {
			keys = append(keys, catalog.PartitionKey{QueueID: q.ID, Name: strconv.Itoa(int(number))})
		}
	}

	// Idle cleanup may have deleted a cached partition before the queue was marked.
	if err := svc.catalog.EvictDeletedPartitions(ctx, keys); err != nil {
		return err
	}
	_, err := svc.catalog.EnsurePartitions(ctx, tenant, keys)
	return err
}
