package commit

import (
	"context"
	"fmt"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
)

// A pinned message is an Accepted with a QueueID. Appending it never creates a queue, and never stores it in a later
// queue of the same name.

// QueuesGoneError means that Append stored nothing, because the queues of pinned messages have been deleted.
type QueuesGoneError struct {
	// Indexes are those of the affected messages, in ascending order.
	Indexes []int
}

// Error implements error.
func (e *QueuesGoneError) Error() string {
	return fmt.Sprintf("the queues of %d messages have been deleted", len(e.Indexes))
}

// pinnedQueues returns the queues of the pinned messages, ready for their metadata, or a *QueuesGoneError.
func (svc *Service) pinnedQueues(
	ctx context.Context, messages []Accepted,
) (map[catalog.QueueKey]*catalog.Queue, error) {
	type demand struct {
		id     int64
		format int16
		byKey  bool
	}

	demands := map[catalog.QueueKey]demand{}
	for i := range messages {
		m := &messages[i]
		if m.QueueID == 0 {
			continue
		}

		// IDs rise, so only the highest one of a name can still exist.
		key := catalog.QueueKey{Tenant: m.Tenant, Name: m.Queue}
		d := demands[key]
		demands[key] = demand{max(d.id, m.QueueID), max(d.format, m.Metadata.Format()), d.byKey || m.ByKey}
	}

	queues := make(map[catalog.QueueKey]*catalog.Queue, len(demands))
	for key, d := range demands {
		q, err := svc.pinnedQueue(ctx, key, d.id, d.format, d.byKey)
		if err != nil {
			return nil, err
		}
		queues[key] = q
	}

	var gone []int
	for i := range messages {
		m := &messages[i]
		q := queues[catalog.QueueKey{Tenant: m.Tenant, Name: m.Queue}]
		if m.QueueID != 0 && (q == nil || q.ID != m.QueueID) {
			gone = append(gone, i)
		}
	}
	if len(gone) > 0 {
		return nil, &QueuesGoneError{Indexes: gone}
	}
	return queues, nil
}

// pinnedQueue returns the queue of that name, or nil if the database has none. It enables the record format if the
// queue has the given ID. The cache can confirm the ID, which the append checks again, but cannot refute it.
func (svc *Service) pinnedQueue(
	ctx context.Context, key catalog.QueueKey, id int64, format int16, byKey bool,
) (*catalog.Queue, error) {
	q := svc.catalog.Cached(key)
	if q != nil && q.ID == id && q.TakesMetadata(format, byKey) && !svc.codec.LacksKey(q) {
		return q, nil
	}

	for range MaxAttempts {
		q, err := svc.catalog.Refresh(ctx, key)
		if err != nil || q == nil || q.ID != id || q.TakesMetadata(format, byKey) {
			return q, err
		}

		if _, err := svc.prepareQueue(ctx, q, format, byKey); err != nil {
			return nil, err
		}
	}
	return nil, contract.ErrContention
}

// resolvePinned finds or creates the partitions of the groups that already have their queues. It returns those groups,
// and the others.
func (svc *Service) resolvePinned(
	ctx context.Context, tenant uuid.UUID, groups []*namedGroup,
) (ready []*Batch, others []*namedGroup, err error) {
	var keys []catalog.PartitionKey
	for _, g := range groups {
		q := g.Batch.queue
		switch {
		case q == nil:
			others = append(others, g)
		case svc.codec.LacksKey(q):
			return nil, nil, ErrNoKey
		default:
			ready = append(ready, &g.Batch)
			keys = append(keys, catalog.PartitionKey{QueueID: q.ID, Name: g.partition})
		}
	}
	if len(ready) == 0 {
		return nil, others, nil
	}

	partitions, err := svc.catalog.EnsurePartitions(ctx, tenant, keys)
	if err != nil {
		return nil, nil, err
	}

	for i, g := range ready {
		g.partition = partitions[keys[i]]
		if g.partition == nil {
			svc.catalog.Evict(g.queue)
			err = contract.ErrRetry
		}
	}
	return ready, others, err
}
