package broker

import (
	"context"
	"slices"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/broker/segment"
	"waggle/internal/storage/migration"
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

// AppendRequest holds accepted messages of any tenants and queues.
type AppendRequest struct {
	Messages []Accepted
	// KeepDuplicates skips deduplication. Later pushes are still checked against these messages.
	KeepDuplicates bool
	// NoWait fails with fault.Contention instead of waiting for a lock that is held for long.
	NoWait bool
	// IgnoreSizeLimit is for messages that have been acknowledged. Otherwise a full queue gives a *QueuesFullError.
	IgnoreSizeLimit bool
	// RecordPlaces lets the status of a job find these messages by their IDs.
	RecordPlaces bool
	// Prepare, if set, adds statements to the first round trip of each attempt, after those that lock the partitions.
	// Their results are there when Claim runs.
	Prepare func(*pgx.Batch)
	// Claim runs in the transaction, after the partitions are locked. It must fail if the messages have been appended before: that
	// makes a retry safe. It may run several times. Its error rolls the transaction back and is returned by Append.
	Claim func(context.Context, *pg.BundleTx) error
}

// Append stores the messages in one transaction, in order and under their own IDs. Queues that deduplicate drop the duplicates.
// CauseOf classifies the error. The caller bounds the size of the request.
func (b *Broker) Append(ctx context.Context, request AppendRequest) error {
	results := make([]PushResult, len(request.Messages))
	u := &bundle{b: b, dropDuplicates: true, keepDuplicates: request.KeepDuplicates, noWait: request.NoWait, also: request.Claim}
	u.prepare = request.Prepare
	u.ignoreSizeLimit = request.IgnoreSizeLimit
	if request.RecordPlaces && len(results) > 0 && b.db.HasStep(migration.JobEndings) {
		u.also = func(ctx context.Context, tx *pg.BundleTx) error {
			if request.Claim != nil {
				if err := request.Claim(ctx, tx); err != nil {
					return err
				}
			}
			u.recordPlaces(tx, request.Messages, results)
			return nil
		}
	}
	u.resolve = func(ctx context.Context) ([]*pushGroup, error) {
		return b.resolveAccepted(ctx, request.Messages, results)
	}
	if err := b.db.Reloading(ctx, u.run); err != nil {
		return err
	}
	u.countPushes()
	b.metrics.pushed(results)
	return nil
}

// resolveAccepted groups the messages by partition, and finds or creates the partitions.
func (b *Broker) resolveAccepted(ctx context.Context, messages []Accepted, results []PushResult) ([]*pushGroup, error) {
	clear(results)
	byTenant, err := b.groupAccepted(ctx, messages, results)
	if err != nil {
		return nil, err
	}
	var all []*pushGroup
	var rerouted bool
	for tenant, groups := range byTenant {
		pinned, groups, err := b.resolvePinned(ctx, tenant, groups)
		if err != nil {
			return nil, err
		}
		all = append(all, pinned...)

		ready := b.resolveGroups(ctx, tenant, slices.Clone(groups))
		if len(ready) != len(groups) {
			if cause := firstCause(groups); cause != errReroute {
				return nil, cause
			}
			rerouted = true // go on, so that the next attempt knows the queues of all tenants
		}
		all = append(all, ready...)
	}
	if rerouted {
		return nil, errAgain
	}
	for _, g := range all {
		g.independent = true
	}
	return all, nil
}

func (b *Broker) groupAccepted(ctx context.Context, messages []Accepted, results []PushResult) (map[uuid.UUID][]*namedGroup, error) {
	type target struct {
		queueKey
		partition string
	}

	pinned, err := b.pinnedQueues(ctx, messages)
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
		key := queueKey{m.Tenant, m.Queue}
		b.routeDefault(m.Tenant, &m.PushItem)
		if m.QueueID != 0 {
			m.routeByKey(pinned[key])
		} else if len(m.Metadata) > 0 {
			q, err := b.metadataQueue(ctx, key, m.Metadata.Format(), m.ByKey)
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
			g.pushGroup.queue = pinned[key]
		}
		g.requires.add(&m.PushItem)
		if !m.HasTransactionID { // the ID does not encode a position, so acks find the record by its hash
			m.TransactionID, m.HasTransactionID = m.ID.String(), true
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
func (b *Broker) Check(ctx context.Context, tenant uuid.UUID, item *PushItem) error {
	if storableName(item.Queue) && !b.config.Keys.CanSeal() {
		if _, err := b.catalog.find(pg.InHistory(ctx, 0), queueKey{tenant, item.Queue}); err != nil {
			return err
		}
	}
	return b.Precheck(tenant, item)
}

// Precheck returns the permanent error that storing the item would give, as far as the broker knows without the database.
func (b *Broker) Precheck(tenant uuid.UUID, item *PushItem) error {
	if !storableName(item.Queue) || !storableName(item.Partition) {
		return errPushName
	}
	if format := item.Metadata.Format(); b.db.LacksFormat(format) {
		return notFinalized(format)
	}
	if q := b.catalog.cached(queueKey{tenant, item.Queue}); q != nil && b.refusesClearText(q) {
		return errPushNoKey
	}
	return nil
}
