package txn

import (
	"context"

	"github.com/google/uuid"

	"waggle/broker/internal/ack"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/pg"
)

// Operation is one step of a transaction: a push, or an ack in the name of Group.
type Operation struct {
	Push  *commit.PushItem
	Ack   *ack.AckItem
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
	// BeforeCommit, if set, gets the results that the transaction has if it commits, and may queue further writes. It
	// runs after the riders, once for each attempt.
	BeforeCommit func(*pg.BundleTx, []OperationResult)
}

// OperationResult is the result of the operation at the same index. Duplicate marks a push that repeats the transaction
// ID of an earlier one in the same transaction, and has that one's MessageID.
type OperationResult struct {
	TransactionID string
	MessageID     uuid.UUID
	Duplicate     bool
	DLQ           bool
	// ResultStored says that the ack's Result is in the group's history.
	ResultStored bool
}

// Transact commits the operations in one database transaction, and wakes the consumers. A *Rollback says why nothing
// was applied, unless its Cause is fault.OutcomeUnknown. Other errors mean that a grant is missing, or that the
// database or the object store is unavailable.
func (svc *Service) Transact(ctx context.Context, t Transaction) ([]OperationResult, error) {
	var items []commit.PushItem
	var acks []ack.AckItem
	var groups []string
	for i := range t.Operations {
		switch o := &t.Operations[i]; {
		case o.Push != nil:
			items = append(items, *o.Push)
		default:
			acks, groups = append(acks, *o.Ack), append(groups, contract.CleanText(o.Group))
		}
	}
	room, ok := svc.commits.Admit(ctx, commit.SizeOf(items))
	if !ok {
		return nil, &contract.Rollback{
			Reason: contract.ReasonDatabase, Text: overloadedText, Cause: contract.ErrOverloaded,
		}
	}
	defer room.Release()

	pushed := make([]commit.PushResult, len(items))
	u := svc.newBundle(Bundle{
		Pushes: svc.commits.ItemPushes(t.Tenant, t.ProducerSub, items, pushed, commit.TxOptions{}),
		Acks:   svc.acks.NewTx(t.Tenant, acks, groups, t.RequiredLeases),
	})
	u.Also = func(ctx context.Context, tx *pg.BundleTx) error {
		if err := t.applyRiders(ctx, tx); err != nil {
			return err
		}
		if t.BeforeCommit != nil {
			u.Pushes.FillResults()
			t.BeforeCommit(tx, operationResults(t.Operations, pushed, u.Acks.Results()))
		}
		return nil
	}
	u.room = &room
	u.delayed = t.delayedPushes()

	err := svc.db.Reloading(ctx, func(ctx context.Context) error {
		if err := u.Acks.Authorize(ctx); err != nil {
			return err
		}
		return u.run(ctx)
	})
	if err != nil {
		err = svc.Failure(err)
		svc.metrics.transacted(err)
		return nil, err
	}
	svc.metrics.transacted(nil)
	for _, rider := range t.Riders {
		rider.Committed()
	}
	u.count()
	svc.commits.CountResults(pushed)
	return operationResults(t.Operations, pushed, u.Acks.Finish()), nil
}

func operationResults(operations []Operation, pushed []commit.PushResult, acked []ack.AckResult) []OperationResult {
	results := make([]OperationResult, len(operations))
	for i, nextPush, nextAck := 0, 0, 0; i < len(operations); i++ {
		if operations[i].Push == nil {
			results[i] = OperationResult{TransactionID: operations[i].Ack.TransactionID, DLQ: acked[nextAck].DLQ}
			results[i].ResultStored = acked[nextAck].ResultStored
			nextAck++
			continue
		}
		r := &pushed[nextPush]
		results[i] = OperationResult{
			TransactionID: r.TransactionID, MessageID: r.MessageID, Duplicate: r.Status == commit.Duplicate,
		}
		nextPush++
	}
	return results
}

// count notes the transaction with the queues that it touched.
func (u *bundle) count() {
	u.svc.activities.CountTransaction()
	u.Pushes.Count()
	for _, q := range append(u.Pushes.Queues(), u.Acks.Queues()...) {
		q.Activity.CountTransaction()
	}
}
