package broker

import (
	"context"
	"errors"
	"strconv"

	"waggle/broker/segment"
	"waggle/pg"
)

// SQSMove moves received messages to a dead-letter queue.
type SQSMove struct {
	// Source is the queue from which the messages were received.
	Source SQSQueue
	// Target names another queue of the same tenant. It is never created.
	Target string
	// Messages are from one receive, and keep their order. The caller may have replaced their metadata.
	Messages []SQSMessage
	// ByKey is for FIFO queues. It routes the messages that have a key by that key, and gives each message its ID as
	// its transaction ID. That of an SQS send also has a group, so no send to the target can count as a duplicate.
	ByKey bool
}

// MoveSQS appends the messages to the target and deletes them from the source, in one transaction. They keep their IDs
// and are not deduplicated. It reports false if their lease has ended, and returns ErrUnknownQueue without a target.
func (b *Broker) MoveSQS(ctx context.Context, move SQSMove) (moved bool, err error) {
	source := move.Source.queue
	ctx = pg.InHistory(ctx, source.history)
	acks := make([]AckItem, len(move.Messages))
	groups := make([]string, len(move.Messages))
	for i := range move.Messages {
		m := &move.Messages[i]
		groups[i] = SQSGroup
		acks[i] = AckItem{
			TransactionID: m.TransactionID, PartitionID: b.ids.Partition(m.receipt.Partition).String(),
			Offset: &m.receipt.Offset, Lease: m.receipt.Lease.String(), Status: AckCompleted,
		}
	}

	results := make([]PushResult, len(move.Messages))
	u := &bundle{
		b: b, tenant: source.tenant, acks: acks, sets: ackSets(acks, groups, requiredLeases{}), keepDuplicates: true,
		alwaysSealed: source.options.EverEncrypted && b.config.Keys.CanSeal(),
	}
	u.resolve = func(ctx context.Context) ([]*pushGroup, error) {
		placed, err := b.placeMoved(ctx, &move, results)
		if errors.Is(err, ErrQueueChanged) {
			return nil, errAgain
		}
		return placed, err
	}

	if err = u.own(ctx); err == nil {
		err = u.run(ctx)
	}
	if rollback, ok := errors.AsType[*Rollback](err); ok && rollback.Reason == ReasonAckRejected {
		return false, nil
	}
	if err != nil {
		return false, unreachable(err)
	}

	u.countPushes()
	source.activity.acked(int64(len(acks)), 0)
	b.metrics.pushed(results)
	return true, nil
}

// placeMoved encodes the messages for the target's current version.
func (b *Broker) placeMoved(ctx context.Context, move *SQSMove, results []PushResult) ([]*pushGroup, error) {
	target, err := b.catalog.find(ctx, queueKey{move.Source.Tenant(), move.Target})
	if err != nil {
		return nil, err
	}
	if target == nil {
		return nil, ErrUnknownQueue
	}

	items := make([]PushItem, len(move.Messages))
	for i := range move.Messages {
		items[i] = move.item(&move.Messages[i], target)
	}
	items, err = b.routeWithin(ctx, target, items)
	if err != nil {
		return nil, err
	}

	clear(results)
	e := encoding{records: make([]pushRecord, len(items))}
	var groups []*namedGroup
	byPartition := map[string]*namedGroup{}
	for i := range items {
		item := &items[i]
		g := byPartition[item.Partition]
		if g == nil {
			g = &namedGroup{queue: target.name, partition: item.Partition}
			byPartition[item.Partition] = g
			groups = append(groups, g)
		}

		e.id, e.producerSub = move.Messages[i].ID, move.Messages[i].ProducerSub
		record := e.next(item, segment.HashOf(item.TransactionID), &results[i])
		g.records = append(g.records, record)
		g.bytes += len(record.encoded)
	}
	return b.placeWithin(ctx, target, groups)
}

// item keeps the messages of one source partition together, unless their key decides.
func (move *SQSMove) item(m *SQSMessage, target *queue) PushItem {
	transactionID := m.TransactionID
	if move.ByKey {
		transactionID = m.ID.String()
	}

	_, hasKey := m.Metadata.RawKey()
	return PushItem{
		Queue:     target.name,
		Partition: strconv.FormatInt(m.receipt.Partition%int64(target.options.KeyPartitions), 10),
		ByKey:     move.ByKey && hasKey,
		Payload:   m.Payload,
		Metadata:  m.Metadata,
		TraceID:   m.TraceID,

		TransactionID:    transactionID,
		HasTransactionID: true,
	}
}
