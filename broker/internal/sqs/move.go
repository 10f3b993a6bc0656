package sqs

import (
	"context"
	"errors"
	"strconv"

	"waggle/broker/internal/ack"
	"waggle/broker/internal/catalog"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/txn"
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
func (svc *Service) MoveSQS(ctx context.Context, move SQSMove) (moved bool, err error) {
	source := move.Source.queue
	ctx = pg.InHistory(ctx, source.History)
	acks := make([]ack.AckItem, len(move.Messages))
	groups := make([]string, len(move.Messages))
	for i := range move.Messages {
		m := &move.Messages[i]
		groups[i] = contract.SQSGroup
		acks[i] = ack.AckItem{
			TransactionID: m.TransactionID, PartitionID: svc.ids.Partition(m.receipt.Partition).String(),
			Offset: &m.receipt.Offset, Lease: m.receipt.Lease.String(), Status: ack.AckCompleted,
		}
	}

	results := make([]commit.PushResult, len(move.Messages))
	place := func(ctx context.Context) ([]*commit.Batch, error) {
		placed, err := svc.placeMoved(ctx, &move, results)
		if errors.Is(err, contract.ErrQueueChanged) {
			return nil, contract.ErrRetry
		}
		return placed, err
	}

	sealed := source.Options.EverEncrypted && svc.keys.CanSeal()
	pushes := svc.commits.BatchPushes(place, commit.TxOptions{KeepDuplicates: true, AlwaysSealed: sealed})
	deletions := svc.acks.NewTx(source.Tenant, acks, groups, nil)
	deletions.Bury("the redrive policy has moved it to the queue " + move.Target)

	err = deletions.Authorize(ctx)
	if err == nil {
		err = svc.transactions.Run(ctx, txn.Bundle{Pushes: pushes, Acks: deletions})
	}
	if rollback, ok := errors.AsType[*contract.Rollback](err); ok && rollback.Reason == contract.ReasonAckRejected {
		return false, nil
	}
	if err != nil {
		return false, contract.MarkUnreachable(err)
	}

	pushes.Count()
	source.Activity.CountAcks(int64(len(acks)), 0)
	svc.commits.CountResults(results)
	return true, nil
}

// placeMoved encodes the messages for the target's current version.
func (svc *Service) placeMoved(
	ctx context.Context, move *SQSMove, results []commit.PushResult,
) ([]*commit.Batch, error) {
	target, err := svc.catalog.Find(ctx, catalog.QueueKey{Tenant: move.Source.Tenant(), Name: move.Target})
	if err != nil {
		return nil, err
	}
	if target == nil {
		return nil, contract.ErrUnknownQueue
	}

	items := make([]commit.PushItem, len(move.Messages))
	for i := range move.Messages {
		items[i] = move.item(&move.Messages[i], target)
	}
	items, err = svc.commits.RouteWithin(ctx, target, items)
	if err != nil {
		return nil, err
	}

	messages := make([]commit.Accepted, len(items))
	for i, item := range items {
		messages[i] = commit.Accepted{
			PushItem: item, ID: move.Messages[i].ID, ProducerSub: move.Messages[i].ProducerSub,
		}
	}
	return svc.commits.PlaceMovedWithin(ctx, target, messages, results)
}

// item keeps the messages of one source partition together, unless their key decides.
func (move *SQSMove) item(m *SQSMessage, target *catalog.Queue) commit.PushItem {
	transactionID := m.TransactionID
	if move.ByKey {
		transactionID = m.ID.String()
	}

	_, hasKey := m.Metadata.RawKey()
	return commit.PushItem{
		Queue:     target.Name,
		Partition: strconv.FormatInt(m.receipt.Partition%int64(target.Options.KeyPartitions), 10),
		ByKey:     move.ByKey && hasKey,
		Payload:   m.Payload,
		Metadata:  m.Metadata,
		TraceID:   m.TraceID,

		TransactionID:    transactionID,
		HasTransactionID: true,
	}
}
