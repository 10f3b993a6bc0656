package broker

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/google/uuid"

	"waggle/broker/internal/options"
	"waggle/broker/segment"
	"waggle/pg"
)

// SQSSend holds messages for one version of a queue.
type SQSSend struct {
	// Queue receives the messages. It is never created.
	Queue SQSQueue
	// ProducerSub is stored with each message.
	ProducerSub string
	// Items name the queue, and either name a partition or are routed by key.
	Items []PushItem
	// UniqueIDs, if not nil, has an ID for each item. An item is then also a duplicate if any partition has received
	// its ID within the deduplication window. Such a send has its own transaction.
	UniqueIDs []string
}

// SQSSent is the result of the item at the same index.
type SQSSent struct {
	// ID is the message's ID, or the original's for a duplicate.
	ID uuid.UUID
	// Err is ErrQueueChanged, or is classified by CauseOf. The item was not stored, unless the outcome is unknown.
	Err error
}

// SendSQS stores the items, those of one partition all or none. It never uses the spool. ctx bounds only the wait for
// room.
func (b *Broker) SendSQS(ctx context.Context, send SQSSend) []SQSSent {
	results := make([]PushResult, len(send.Items))
	ctx = pg.InHistory(ctx, send.Queue.History())
	err := changedWithHistory(b.sendSQS(ctx, &send, results))

	sent := make([]SQSSent, len(results))
	for i := range results {
		switch {
		case err != nil:
			sent[i].Err = err
			results[i].Status = Failed
		case results[i].Cause == errReroute:
			sent[i].Err = ErrQueueChanged
		case results[i].Status == Failed:
			sent[i].Err = results[i].Cause
		default:
			sent[i].ID = results[i].MessageID
		}
	}

	if !errors.Is(err, ErrQueueChanged) { // the caller sends those again
		b.metrics.pushed(slices.DeleteFunc(results, func(r PushResult) bool { return r.Cause == errReroute }))
	}
	return sent
}

func (b *Broker) sendSQS(ctx context.Context, send *SQSSend, results []PushResult) error {
	room, admitted := b.admit(ctx, bytesOf(send.Items))
	if !admitted {
		return errOverloaded
	}
	defer room.Release()

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dbTimeout)
	defer cancel()
	q := send.Queue.queue
	items, err := b.routeWithin(ctx, q, send.Items)
	if err != nil {
		return err
	}
	if send.UniqueIDs != nil && q.options.DedupWindowSeconds > 0 {
		return b.sendUnique(ctx, send, items, results)
	}

	groups, err := b.placeWithin(ctx, q, groupItems(items, results, send.ProducerSub))
	if err != nil {
		return err
	}
	b.commitGroups(groups)
	return nil
}

// routeWithin returns a copy of the items with the partitions of keyed ones filled in. If the queue must first be
// prepared for them, it does that and returns ErrQueueChanged.
func (b *Broker) routeWithin(ctx context.Context, q *queue, items []PushItem) ([]PushItem, error) {
	format, byKey := segment.Format, false
	routed := slices.Clone(items)
	for i := range routed {
		format = max(format, routed[i].Metadata.Format())
		byKey = byKey || routed[i].ByKey
		routed[i].routeByKey(q)
	}
	if q.takesMetadata(format, byKey) {
		return routed, nil
	}

	if err := b.inTurn(ctx, q.activity, func() error { return b.prepareWithin(ctx, q, format, byKey) }); err != nil {
		return nil, err
	}
	return nil, ErrQueueChanged
}

// prepareWithin runs in the queue's turn. It caches the result, so that the callers behind it need not write again.
func (b *Broker) prepareWithin(ctx context.Context, q *queue, format int16, byKey bool) error {
	if b.catalog.newest(q).takesMetadata(format, byKey) {
		return nil
	}

	if err := b.db.EnableFormat(ctx, q.id, format, options.Markers(byKey)); err != nil {
		return err
	}

	prepared, err := b.catalog.refresh(ctx, q.queueKey)
	if prepared != nil && prepared.id == q.id && prepared.format < format {
		return errDowngrading
	}
	return err
}

// placeWithin finds or creates the partitions of the groups, and ties the groups to this version of the queue.
func (b *Broker) placeWithin(ctx context.Context, q *queue, groups []*namedGroup) ([]*pushGroup, error) {
	if err := b.catalog.stillCurrent(ctx, q); err != nil {
		return nil, err
	}
	if b.refusesClearText(q) {
		b.catalog.outdated(q) // no flush would notice that encryption has been switched off
		return nil, errPushNoKey
	}

	keys := make([]partitionKey, len(groups))
	for i, g := range groups {
		keys[i] = partitionKey{q.id, g.partition}
	}
	partitions, err := b.catalog.ensurePartitions(ctx, q.tenant, keys)
	if err != nil {
		return nil, err
	}

	placed := make([]*pushGroup, len(groups))
	for i := range groups {
		g := &groups[i].pushGroup
		g.queue, g.partition = q, partitions[keys[i]]
		g.requires.version = q.version
		g.dedupSince = q.options.SQSDedupSince()
		if g.partition == nil {
			b.catalog.outdated(q)
			return nil, ErrQueueChanged
		}
		placed[i] = g
	}
	return placed, nil
}

// commitGroups sends the groups to their lanes together, and waits for the results.
func (b *Broker) commitGroups(groups []*pushGroup) {
	var pending sync.WaitGroup
	pending.Add(len(groups))
	for _, g := range groups {
		g.done = pending.Done
		g.packAhead()
	}
	for _, g := range groups {
		g.partition.lane.push(g)
	}
	pending.Wait()

	for _, g := range groups {
		if g.cause.Reason == "" {
			g.queue.activity.pushed(len(g.records))
		}
	}
}
