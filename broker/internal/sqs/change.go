package sqs

import (
	"context"
	"errors"
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/wireid"
	"waggle/internal/domain/tally"
	"waggle/pg"
)

// maxSQSLease is how long after a receive its message may stay leased. SQS counts whole seconds, so the first second
// of a delivery allows the full 12 hours.
const maxSQSLease = 12*time.Hour + time.Second

// SQSHandleChange deletes a received message, or changes when it becomes visible again. With PerMessage delivery, both
// also work after the lease has expired, until the message is received again.
type SQSHandleChange struct {
	// Handle is from an SQSMessage.
	Handle string
	// Delete settles the message.
	Delete bool
	// Visibility counts from now, and may be zero.
	Visibility time.Duration
}

// SQSOutcome is what became of an SQSHandleChange.
type SQSOutcome uint8

// The outcomes. Only SQSChanged has changed the message.
const (
	// SQSChanged: the message was deleted, or has its new deadline.
	SQSChanged = SQSOutcome(delivery.Changed)
	// SQSExpired: the message is visible again, and has not been received since. With PerMessage delivery, this means
	// that the group may lease no more messages.
	SQSExpired = SQSOutcome(delivery.Expired)
	// SQSSuperseded: the message has been received again.
	SQSSuperseded = SQSOutcome(delivery.Superseded)
	// SQSAlreadyDeleted: the message was settled before.
	SQSAlreadyDeleted = SQSOutcome(delivery.NotOpen)
	// SQSTooLate: the new deadline would be more than 12 hours after the receive.
	SQSTooLate = SQSOutcome(delivery.TooLate)
	// SQSGroupDeleted: the handle's consumer group no longer exists. The queue may not either.
	SQSGroupDeleted = SQSTooLate + 1
	// SQSForeign: the handle was not issued for this queue.
	SQSForeign = SQSTooLate + 2
)

// ChangeSQS applies the changes in order, and returns their outcomes at the same indexes. It uses only the identity of
// q, which need not be current. It returns ErrQueueChanged if that identity is from a past history of the database.
func (svc *Service) ChangeSQS(ctx context.Context, q SQSQueue, changes []SQSHandleChange) ([]SQSOutcome, error) {
	ctx, cancel := context.WithTimeout(pg.InHistory(ctx, q.History()), svc.timing.Database)
	defer cancel()

	outcomes := make([]SQSOutcome, len(changes))
	byGroup := map[int64]*groupChanges{}
	for i, change := range changes {
		receipt, authentic := svc.ids.OpenHandle(change.Handle)
		if !authentic || receipt.Queue != q.ID() {
			outcomes[i] = SQSForeign
			continue
		}

		id, _ := wireid.ParseGroupLease(receipt.Lease)
		if byGroup[id] == nil {
			byGroup[id] = &groupChanges{}
		}
		byGroup[id].add(i, change, receipt)
	}

	for id, ofGroup := range byGroup {
		if err := svc.changeInGroup(ctx, q.queue, id, ofGroup, outcomes); err != nil {
			return nil, contract.MarkUnreachable(changedWithHistory(err))
		}
	}
	svc.countDeletes(q.queue, changes, outcomes)
	svc.tally.See(q.queue.TallyGroup(contract.SQSGroup), tally.Sender(ctx))
	return outcomes, nil
}

// groupChanges are the changes for one consumer group, and their indexes in the request.
type groupChanges struct {
	indexes []int
	changes []delivery.Change
}

func (g *groupChanges) add(index int, change SQSHandleChange, receipt wireid.Receipt) {
	g.indexes = append(g.indexes, index)
	g.changes = append(g.changes, delivery.Change{
		Partition: receipt.Partition, Offset: receipt.Offset, Lease: receipt.Lease,
		Settle: change.Delete, Remaining: change.Visibility,
		Received: time.UnixMilli(receipt.ReceivedAt),
		Latest:   time.UnixMilli(receipt.ReceivedAt).Add(maxSQSLease),
	})
}

func (svc *Service) changeInGroup(
	ctx context.Context, q *catalog.Queue, id int64, g *groupChanges, outcomes []SQSOutcome,
) error {
	for _, i := range g.indexes {
		outcomes[i] = SQSGroupDeleted
	}

	// A restored database may have given the ID to another queue's group.
	ctx, settle := svc.db.SettleAfter(ctx)
	group, err := svc.delivery.Find(ctx, id)
	if err != nil {
		return err
	}
	if group == nil || group.Queue != q.ID {
		return settle() // a delete then succeeds, so the group must stay deleted
	}

	standings, err := group.Change(g.changes)
	if errors.Is(err, pg.ErrNoGroup) {
		return nil
	}
	for k, standing := range standings {
		outcomes[g.indexes[k]] = SQSOutcome(standing)
		if standing == delivery.Changed && g.changes[k].Settle {
			svc.acks.TallyEnded(q.TallyGroup(contract.SQSGroup), g.changes[k].Lease, 1, tally.Counts{Completed: 1})
		}
	}
	return err
}

// countDeletes adds the deleted messages to the metrics of acks.
func (svc *Service) countDeletes(q *catalog.Queue, changes []SQSHandleChange, outcomes []SQSOutcome) {
	var deleted int64
	for i, outcome := range outcomes {
		if changes[i].Delete && outcome == SQSChanged {
			deleted++
		}
	}

	if deleted > 0 {
		svc.acks.Count(q, deleted, 0)
	}
}
