package sqs

import (
	"context"
	"errors"
	"slices"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/pg"
)

// SQSSend holds messages for one version of a queue.
type SQSSend struct {
	// Queue receives the messages. It is never created.
	Queue SQSQueue
	// ProducerSub is stored with each message.
	ProducerSub string
	// Items name the queue, and either name a partition or are routed by key.
	Items []commit.PushItem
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
func (svc *Service) SendSQS(ctx context.Context, send SQSSend) []SQSSent {
	results := make([]commit.PushResult, len(send.Items))
	ctx = pg.InHistory(ctx, send.Queue.History())
	err := changedWithHistory(svc.sendSQS(ctx, &send, results))

	sent := make([]SQSSent, len(results))
	for i := range results {
		switch {
		case err != nil:
			sent[i].Err = err
			results[i].Status = commit.Failed
		case results[i].Cause == commit.ErrReroute:
			sent[i].Err = contract.ErrQueueChanged
		case results[i].Status == commit.Failed:
			sent[i].Err = results[i].Cause
		default:
			sent[i].ID = results[i].MessageID
		}
	}

	if !errors.Is(err, contract.ErrQueueChanged) { // the caller sends those again
		svc.commits.CountResults(slices.DeleteFunc(results, func(r commit.PushResult) bool {
			return r.Cause == commit.ErrReroute
		}))
	}
	return sent
}

func (svc *Service) sendSQS(ctx context.Context, send *SQSSend, results []commit.PushResult) error {
	room, admitted := svc.commits.Admit(ctx, commit.SizeOf(send.Items))
	if !admitted {
		return contract.ErrOverloaded
	}
	defer room.Release()

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), svc.timing.Database)
	defer cancel()
	q := send.Queue.queue
	items, err := svc.commits.RouteWithin(ctx, q, send.Items)
	if err != nil {
		return err
	}
	if send.UniqueIDs != nil && q.Options.DedupWindowSeconds > 0 {
		return svc.sendUnique(ctx, send, items, results)
	}

	return svc.commits.PushWithin(ctx, q, send.ProducerSub, items, results)
}

// ReservePartitions creates those of the queue's partitions that are missing, so that a tenant limit refuses a message
// when it is accepted rather than when it is appended. It may return ErrQueueChanged if the queue has been deleted.
// It also refuses a full queue.
func (svc *Service) ReservePartitions(ctx context.Context, q SQSQueue, names []string) error {
	if err := svc.commits.CheckRoom(q.queue, contract.ErrQueueChanged); err != nil {
		return err
	}

	var keys []catalog.PartitionKey
	for _, name := range names {
		if !contract.ValidName(name) {
			return commit.ErrName
		}
		if key := (catalog.PartitionKey{QueueID: q.ID(), Name: name}); !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}

	partitions, err := svc.catalog.EnsurePartitions(pg.InHistory(ctx, q.History()), q.Tenant(), keys)
	if err != nil {
		return changedWithHistory(err)
	}
	if len(partitions) < len(keys) {
		return contract.ErrQueueChanged
	}
	return nil
}
