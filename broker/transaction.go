package broker

import (
	"context"
	"errors"

	"github.com/google/uuid"
)

// Operation is one step of a transaction: a push, or an ack in the name of Group.
type Operation struct {
	Push  *PushItem
	Ack   *AckItem
	Group string
}

// Transaction is pushes and acks that happen together or not at all.
type Transaction struct {
	Tenant      uuid.UUID
	ProducerSub string
	Operations  []Operation
	// RequiredLeases stand for acks that name no lease.
	RequiredLeases []string
	// Riders are applied in order. All transactions must list them in the same order of tables.
	Riders []Rider
}

// OperationResult stands at the same index as its operation. Duplicate is a push that repeats the transaction id of an
// earlier one of the same transaction, and carries its message id.
type OperationResult struct {
	TransactionID string
	MessageID     uuid.UUID
	Duplicate     bool
	DLQ           bool
	// ResultStored says that the ack's Result is in the group's history.
	ResultStored bool
}

// Transact commits the operations in one transaction of the database and then wakes who waits for what was pushed. An
// error of type *Rollback says why nothing was done; any other, that the database or a tiered body could not be read.
func (b *Broker) Transact(ctx context.Context, t Transaction) ([]OperationResult, error) {
	var items []PushItem
	var acks []AckItem
	var groups []string
	for i := range t.Operations {
		switch o := &t.Operations[i]; {
		case o.Push != nil:
			items = append(items, *o.Push)
		default:
			acks, groups = append(acks, *o.Ack), append(groups, storableText(o.Group))
		}
	}
	room, ok := b.admit(ctx, bytesOf(items))
	if !ok {
		return nil, &Rollback{Reason: ReasonDatabase, Text: overloadedText, Cause: errOverloaded}
	}
	defer room.Release()
	required := requireLeases(t.RequiredLeases)
	pushed := make([]PushResult, len(items))
	u := &bundle{
		b: b, tenant: t.Tenant, acks: acks, sets: ackSets(acks, groups, required), required: required, also: t.applyRiders,
	}
	u.room = &room
	u.delayed = t.delayedPushes()
	u.push(items, pushed, t.ProducerSub)
	err := b.db.Reloading(ctx, func(ctx context.Context) error {
		if err := u.own(ctx); err != nil {
			return err
		}
		return u.run(ctx)
	})
	if err != nil {
		err = u.failure(err)
		b.metrics.transacted(err)
		return nil, err
	}
	b.metrics.transacted(nil)
	for _, rider := range t.Riders {
		rider.Committed()
	}
	u.count()
	b.metrics.pushed(pushed)
	return u.results(t.Operations, pushed), nil
}

func (u *bundle) results(operations []Operation, pushed []PushResult) []OperationResult {
	acked := make([]AckResult, len(u.acks))
	for _, s := range u.sets {
		for k, i := range s.indexes {
			acked[i] = AckResult(s.decision.Results[k])
		}
	}
	u.b.metrics.acked(acked)
	u.tallyAcks(acked)
	results := make([]OperationResult, len(operations))
	for i, nextPush, nextAck := 0, 0, 0; i < len(operations); i++ {
		if operations[i].Push == nil {
			results[i] = OperationResult{TransactionID: u.acks[nextAck].TransactionID, DLQ: acked[nextAck].DLQ}
			results[i].ResultStored = acked[nextAck].ResultStored
			nextAck++
			continue
		}
		r := &pushed[nextPush]
		results[i] = OperationResult{TransactionID: r.TransactionID, MessageID: r.MessageID, Duplicate: r.Status == Duplicate}
		nextPush++
	}
	return results
}

// count notes the transaction with the queues that it touched.
func (u *bundle) count() {
	u.b.bundled.Add(1)
	u.countPushes()
	for _, p := range u.parts {
		p.queue.activity.transactions.Add(1)
	}
	for _, s := range u.sets {
		s.queue.activity.acked(int64(len(s.indexes)), 0)
		s.queue.activity.transactions.Add(1)
	}
}

// transacted counts a transaction by how it ended.
func (m *metrics) transacted(err error) {
	var rollback *Rollback
	switch {
	case err == nil:
		m.transactions["committed"].Inc()
	case errors.As(err, &rollback) && rollback.Reason != ReasonDatabase:
		m.transactions["rolled_back"].Inc()
	default:
		m.transactions["failed"].Inc()
	}
}
