package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/google/uuid"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/internal/domain/audit"
	"waggle/pg"
)

// ErrMessageLeased refuses to retry an open message while a consumer holds it.
var ErrMessageLeased = errors.New("the message is leased: wait for its ack or for the lease to expire")

// OpenMessageRef names an open message of a group with key or message delivery.
type OpenMessageRef struct {
	// Tenant owns the queue.
	Tenant uuid.UUID
	// Queue and Partition are names. Group is empty for queue mode.
	Queue, Partition, Group string
	// Offset is the message's position in the partition.
	Offset int64
}

// RetryOpenMessage ends the message's retry delay. It returns ErrNotFound if the message is not open, and
// ErrMessageLeased while a consumer holds it.
func (svc *Service) RetryOpenMessage(ctx context.Context, ref OpenMessageRef) error {
	return svc.ackOpenMessage(ctx, ref, "job.retry", delivery.Ack{Verdict: delivery.Retry, OnlyWaiting: true})
}

// DeadLetterOpenMessage dead-letters the message, even if it is leased. It returns ErrNotFound if it is not open.
func (svc *Service) DeadLetterOpenMessage(ctx context.Context, ref OpenMessageRef) error {
	return svc.ackOpenMessage(ctx, ref, "job.dead-letter", delivery.Ack{Verdict: delivery.DeadLetter})
}

func (svc *Service) ackOpenMessage(ctx context.Context, ref OpenMessageRef, action string, ack delivery.Ack) error {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), svc.timing.Database)
	defer cancel()

	name := cmp.Or(ref.Group, contract.QueueMode)
	queue, group, err := svc.findGroup(ctx, ref.Tenant, ref.Queue, name)
	if err != nil {
		return err
	}
	if !pg.TracksMessages(group.ID) || ref.Offset < 0 || !contract.ValidName(ref.Partition) {
		return contract.ErrNotFound
	}
	partitions, err := svc.db.FindPartitions(ctx, []pg.PartitionName{{Queue: queue, Name: ref.Partition}})
	if err != nil {
		return contract.ReadFailure(err)
	}
	if len(partitions) == 0 {
		return contract.ErrNotFound
	}

	ctx, work := audit.Begin(ctx, ref.change(action, name))
	defer func() { work.End(ctx, err) }()

	ack.Partition = partitions[0].ID
	ack.Offset = ref.Offset
	owner := delivery.GroupRef{ID: group.ID, Queue: queue, Name: name, History: pg.HistoryOf(ctx)}
	results, err := svc.delivery.Group(owner).Ack([]delivery.Ack{ack})
	if errors.Is(err, pg.ErrNoGroup) {
		return contract.ErrNotFound
	}
	if err != nil {
		return contract.MarkUnreachable(contract.AsSealedError(ref.Queue, err))
	}

	switch results[0].Outcome {
	case delivery.Applied:
		audit.CountCommitted(ctx, "jobs", 1)
		return nil
	case delivery.StillLeased:
		return ErrMessageLeased
	case delivery.Unreadable:
		return contract.AsSealedError(ref.Queue, results[0].Err)
	case delivery.Deferred:
		return fmt.Errorf("%w: the group is busy", contract.ErrContention)
	default:
		return contract.ErrNotFound
	}
}
