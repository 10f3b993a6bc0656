package commit

import (
	"context"
	"slices"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/segment"
	"waggle/pg"
)

// Accepted is a message that got its ID before it was stored, such as a spooled push.
type Accepted struct {
	PushItem
	Tenant      uuid.UUID
	ID          uuid.UUID
	ProducerSub string
	// QueueID, if set, pins the message to that row of the queue table. If the row has been deleted, Append returns
	// a *QueuesGoneError instead of creating the queue or using a later one of the same name.
	QueueID int64
}

// PlaceAccepted groups the messages by partition, and finds or creates the partitions.
func (svc *Service) PlaceAccepted(ctx context.Context, messages []Accepted, results []PushResult) ([]*Batch, error) {
	clear(results)
	byTenant, err := svc.groupAccepted(ctx, messages, results)
	if err != nil {
		return nil, err
	}
	var all []*Batch
	var rerouted bool
	for tenant, groups := range byTenant {
		pinned, groups, err := svc.resolvePinned(ctx, tenant, groups)
		if err != nil {
			return nil, err
		}
		all = append(all, pinned...)

		ready := svc.resolveGroups(ctx, tenant, slices.Clone(groups))
		if len(ready) != len(groups) {
			if cause := firstCause(groups); cause != ErrReroute {
				return nil, cause
			}
			rerouted = true // go on, so that the next attempt knows the queues of all tenants
		}
		all = append(all, ready...)
	}
	if rerouted {
		return nil, contract.ErrRetry
	}
	for _, g := range all {
		g.independent = true
	}
	return all, nil
}

func (svc *Service) groupAccepted(
	ctx context.Context, messages []Accepted, results []PushResult,
) (map[uuid.UUID][]*namedGroup, error) {
	type target struct {
		catalog.QueueKey
		partition string
	}

	pinned, err := svc.pinnedQueues(ctx, messages)
	if err != nil {
		return nil, err
	}

	const idBytes = 16 + 36
	size := 0
	for i := range messages {
		m := &messages[i]
		size += len(m.Payload) + len(m.Metadata) + len(m.TransactionID) + len(m.ProducerSub) + recordOverhead + idBytes
	}
	e := encoding{arena: make([]byte, 0, size), records: make([]pushRecord, len(messages))}
	byTenant, byTarget := map[uuid.UUID][]*namedGroup{}, map[target]*namedGroup{}
	for i := range messages {
		m := messages[i]
		key := catalog.QueueKey{Tenant: m.Tenant, Name: m.Queue}
		svc.routeDefault(m.Tenant, &m.PushItem)
		if m.QueueID != 0 {
			m.routeByKey(pinned[key])
		} else if len(m.Metadata) > 0 {
			q, err := svc.metadataQueue(ctx, key, m.Metadata.Format(), m.ByKey)
			if err != nil {
				return nil, err
			}
			m.routeByKey(q)
		}
		g := byTarget[target{key, m.Partition}]
		if g == nil {
			g = &namedGroup{queue: m.Queue, partition: m.Partition}
			byTarget[target{key, m.Partition}], byTenant[m.Tenant] = g, append(byTenant[m.Tenant], g)
		}
		if m.QueueID != 0 {
			g.Batch.queue = pinned[key]
		}
		g.requires.add(&m.PushItem)
		if !m.HasTransactionID { // the ID does not encode a position, so acks find the record by its hash
			id := m.ID
			if id == uuid.Nil { // its message ID will come from its position, which is not known yet
				id = uuid.New()
			}
			m.TransactionID, m.HasTransactionID = id.String(), true
		}
		e.id, e.producerSub = m.ID, m.ProducerSub
		r := e.next(&m.PushItem, segment.HashOf(m.TransactionID), &results[i])
		g.records, g.bytes = append(g.records, r), g.bytes+len(r.encoded)
	}
	return byTenant, nil
}

// dropRepeats keeps the first record with each transaction ID.
func (p *part) dropRepeats() {
	first := make(map[segment.Hash]*pushRecord, len(p.records))
	p.records = slices.DeleteFunc(p.records, func(r *pushRecord) bool {
		if r.leader = first[r.hash]; r.leader == nil {
			first[r.hash] = r
			return false
		}
		p.tied = append(p.tied, r)
		return true
	})
}

// Check is Precheck with the queue's options loaded from the database.
func (svc *Service) Check(ctx context.Context, tenant uuid.UUID, item *PushItem) error {
	if contract.ValidName(item.Queue) && !svc.keys.CanSeal() {
		if _, err := svc.catalog.Find(pg.InHistory(ctx, 0),
			catalog.QueueKey{Tenant: tenant, Name: item.Queue}); err != nil {
			return err
		}
	}
	return svc.Precheck(tenant, item)
}

// Precheck returns the permanent error that storing the item would give, as far as the broker knows without the
// database.
func (svc *Service) Precheck(tenant uuid.UUID, item *PushItem) error {
	if !contract.ValidName(item.Queue) || !contract.ValidName(item.Partition) {
		return ErrName
	}
	if q := svc.catalog.Cached(catalog.QueueKey{Tenant: tenant, Name: item.Queue}); q != nil && svc.codec.LacksKey(q) {
		return ErrNoKey
	}
	return nil
}
