package broker

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/google/uuid"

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
func (b *Broker) AddTopicGroup(ctx context.Context, tenant uuid.UUID, name, group string, numbers []int32,
) (Topic, error) {
	ctx = pg.OneHistory(ctx)
	key := queueKey{tenant, name}
	if cached := b.catalog.cached(key); cached != nil {
		b.catalog.outdated(cached)
	}
	q, err := b.topicQueue(ctx, key, 0, segment.Format)
	if err != nil {
		return Topic{}, err
	}

	if err := b.pinTopicGroup(ctx, tenant, q.id, group); err != nil {
		return Topic{}, err
	}
	if err := b.addTopicPartitions(ctx, tenant, q, numbers); err != nil {
		return Topic{}, err
	}
	return Topic{QueueID: q.id, Partitions: q.options.KeyPartitions}, nil
}

// DeleteTopicGroup is DeleteGroup for Kafka clients: it keeps the positions that other protocols use, and their group.
// It reports whether it has deleted anything. The caller checks the grants.
func (b *Broker) DeleteTopicGroup(ctx context.Context, tenant uuid.UUID, name, group string) (bool, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), groupTimeout)
	defer cancel()

	moved, gone, err := b.db.DeleteKafkaGroup(ctx, pg.QueueName{Tenant: tenant, Name: name}, group)
	if errors.Is(err, pg.ErrNoQueue) || errors.Is(err, pg.ErrNoGroup) {
		return false, nil
	}
	if err != nil {
		return false, unreachable(err)
	}

	changed := gone || moved.Cursors > 0
	if changed {
		b.cursorsMoved(tenant, name, group, moved, gone)
	}
	return changed, nil
}

// TouchPartitions asks the statistics to count partitions again, after their cursors were written elsewhere.
func (b *Broker) TouchPartitions(ids []int64) {
	for _, id := range ids {
		b.touched.add(id)
	}
}

func (b *Broker) pinTopicGroup(ctx context.Context, tenant uuid.UUID, queueID int64, name string) error {
	group, found, err := b.db.FindGroup(ctx, queueID, name)
	if err != nil {
		return err
	}

	if !found {
		if err := b.limits.Admit(ctx, tenant, pg.TenantCounts{Groups: 1}); err != nil {
			return err
		}
		group, err = b.db.PinGroup(ctx, queueID, name)
	}

	switch {
	case errors.Is(err, pg.ErrNoQueue):
		return ErrUnknownTopic
	case err == nil && pg.TracksMessages(group.ID):
		return ErrMessageDelivery
	}
	return err
}

func (b *Broker) addTopicPartitions(ctx context.Context, tenant uuid.UUID, q *queue, numbers []int32) error {
	var keys []partitionKey
	for _, number := range slices.Compact(slices.Sorted(slices.Values(numbers))) {
		if number >= 0 && int(number) < q.options.KeyPartitions {
			keys = append(keys, partitionKey{q.id, strconv.Itoa(int(number))})
		}
	}

	// Idle cleanup may have deleted a cached partition before the queue was marked.
	if err := b.catalog.dropDeletedPartitions(ctx, keys); err != nil {
		return err
	}
	_, err := b.catalog.ensurePartitions(ctx, tenant, keys)
	return err
}

// dropDeletedPartitions forgets those of the cached partitions whose rows are gone.
func (c *catalog) dropDeletedPartitions(ctx context.Context, keys []partitionKey) error {
	cached := map[int64]*partition{}
	var ids []int64
	for _, key := range keys {
		if p := c.cachedPartition(key); p != nil {
			cached[p.id] = p
			ids = append(ids, p.id)
		}
	}
	if len(ids) == 0 {
		return nil
	}

	rows, err := c.b.db.PartitionsByID(ctx, ids)
	if err != nil {
		return err
	}
	for _, row := range rows {
		delete(cached, row.ID)
	}

	for _, p := range cached {
		c.dropPartition(p)
	}
	return nil
}
