package commit

import (
	"context"
	"slices"
	"sync"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/segment"
)

// RouteWithin returns a copy of the items with the partitions of keyed ones filled in. If the queue must first be
// prepared for them, it does that and returns ErrQueueChanged.
func (svc *Service) RouteWithin(ctx context.Context, q *catalog.Queue, items []PushItem) ([]PushItem, error) {
	format, byKey := segment.Format, false
	routed := slices.Clone(items)
	for i := range routed {
		format = max(format, routed[i].Metadata.Format())
		byKey = byKey || routed[i].ByKey
		routed[i].routeByKey(q)
	}
	if q.TakesMetadata(format, byKey) {
		return routed, nil
	}

	prepared, err := svc.prepareQueue(ctx, q, format, byKey)
	if err != nil {
		return nil, err
	}
	if prepared != nil && prepared.Format < format {
		return nil, ErrDowngrading
	}
	return nil, contract.ErrQueueChanged
}

// PushWithin stores routed items in exactly this version of the queue, and fills in their results. An item that meets
// another version fails with ErrReroute. After an error, nothing has been stored.
func (svc *Service) PushWithin(
	ctx context.Context, q *catalog.Queue, producerSub string, items []PushItem, results []PushResult,
) error {
	groups, err := svc.PlaceItemsWithin(ctx, q, producerSub, items, results)
	if err != nil {
		return err
	}
	svc.commitGroups(ctx, groups)
	return nil
}

// PlaceItemsWithin encodes routed items for exactly this version of the queue, and creates their partitions. It returns
// ErrQueueChanged if the version is known to be outdated.
func (svc *Service) PlaceItemsWithin(
	ctx context.Context, q *catalog.Queue, producerSub string, items []PushItem, results []PushResult,
) ([]*Batch, error) {
	return svc.placeWithin(ctx, q, groupItems(items, results, producerSub))
}

// PlaceMovedWithin is PlaceItemsWithin for messages that keep their IDs. It also keeps those that repeat a transaction
// ID.
func (svc *Service) PlaceMovedWithin(
	ctx context.Context, q *catalog.Queue, messages []Accepted, results []PushResult,
) ([]*Batch, error) {
	clear(results)
	e := encoding{records: make([]pushRecord, len(messages))}
	var groups []*namedGroup
	byPartition := map[string]*namedGroup{}
	for i := range messages {
		m := &messages[i]
		g := byPartition[m.Partition]
		if g == nil {
			g = &namedGroup{queue: q.Name, partition: m.Partition}
			byPartition[m.Partition] = g
			groups = append(groups, g)
		}

		e.id, e.producerSub = m.ID, m.ProducerSub
		record := e.next(&m.PushItem, segment.HashOf(m.TransactionID), &results[i])
		g.records = append(g.records, record)
		g.bytes += len(record.encoded)
	}
	return svc.placeWithin(ctx, q, groups)
}

// placeWithin finds or creates the partitions of the groups, and ties the groups to this version of the queue.
func (svc *Service) placeWithin(ctx context.Context, q *catalog.Queue, groups []*namedGroup) ([]*Batch, error) {
	if err := svc.catalog.CheckCurrent(ctx, q); err != nil {
		return nil, err
	}
	if svc.codec.LacksKey(q) {
		svc.catalog.Evict(q) // no flush would notice that encryption has been switched off
		return nil, ErrNoKey
	}

	keys := make([]catalog.PartitionKey, len(groups))
	for i, g := range groups {
		keys[i] = catalog.PartitionKey{QueueID: q.ID, Name: g.partition}
	}
	partitions, err := svc.catalog.EnsurePartitions(ctx, q.Tenant, keys)
	if err != nil {
		return nil, err
	}

	placed := make([]*Batch, len(groups))
	for i := range groups {
		g := &groups[i].Batch
		g.queue, g.partition = q, partitions[keys[i]]
		g.requires.version = q.Version
		g.dedupSince = q.Options.SQSDedupSince()
		if g.partition == nil {
			svc.catalog.Evict(q)
			return nil, contract.ErrQueueChanged
		}
		placed[i] = g
	}
	return placed, nil
}

// commitGroups sends the groups to their lanes together, and waits for the results.
func (svc *Service) commitGroups(ctx context.Context, groups []*Batch) {
	var pending sync.WaitGroup
	pending.Add(len(groups))
	for _, g := range groups {
		g.done = pending.Done
		g.packAhead()
	}
	svc.submit(ctx, groups...)
	pending.Wait()

	for _, g := range groups {
		if g.cause.Reason == "" {
			g.queue.Activity.CountPush(len(g.records))
		}
	}
}
