package manage

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/grant"
	"waggle/pg"
)

// SeekRequest moves the cursors of a group.
type SeekRequest struct {
	Tenant uuid.UUID
	Queue  string
	// Group is empty for queue mode.
	Group string
	// Partition limits the seek to one partition.
	Partition *string
	// ToEnd skips all messages. Otherwise the group continues with the first one that was appended at or after At.
	ToEnd bool
	At    time.Time
	// Offset, if set, is the next message to deliver, and replaces ToEnd and At. It is limited to the end of the
	// partition.
	Offset *int64
}

// ErrNoPartitions refuses a seek in a queue or partition that does not exist.
var ErrNoPartitions = errors.New("queue not found or has no partitions")

// Seek moves a group's cursors in either direction, and returns their number. Their leases end. A group that has never
// popped keeps these positions when it registers.
func (svc *Service) Seek(ctx context.Context, req SeekRequest) (cursors int, err error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), svc.timing.Bulk)
	defer cancel()
	if req.Group == "" {
		req.Group = contract.QueueMode
	}
	if !contract.ValidName(req.Queue) || !contract.ValidName(req.Group) ||
		req.Partition != nil && !contract.ValidName(*req.Partition) {
		return 0, ErrNoPartitions
	}
	if err := svc.admitSought(ctx, req); err != nil {
		return 0, err
	}
	seek := pg.Seek{
		Queue: pg.QueueName{Tenant: req.Tenant, Name: req.Queue}, Group: req.Group, Partition: req.Partition,
		ToEnd: req.ToEnd, At: req.At, Offset: req.Offset,
	}
	ctx, work := audit.Begin(ctx, req.change())
	defer func() { work.End(ctx, err) }()

	moved, err := svc.db.SeekGroup(ctx, seek, pg.SeekPageSize)
	if moved.Cursors > 0 { // some may have been moved before a failure
		svc.dispatcher.Wakes().CursorsMoved(req.Tenant, req.Queue, req.Group, moved, false)
		err = errors.Join(err, svc.forgetSkippedSends(ctx, seek, moved.Queue))
	}
	if errors.Is(err, pg.ErrNoQueue) || errors.Is(err, pg.ErrNoPartition) {
		return 0, ErrNoPartitions
	}
	return moved.Cursors, contract.MarkUnreachable(err)
}

// admitSought counts a group that a seek is about to make.
func (svc *Service) admitSought(ctx context.Context, req SeekRequest) error {
	q, err := svc.catalog.Find(ctx, catalog.QueueKey{Tenant: req.Tenant, Name: req.Queue})
	if err != nil {
		return contract.ReadFailure(err)
	}
	if q == nil {
		return ErrNoPartitions
	}
	_, found, err := svc.db.FindGroup(ctx, q.ID, req.Group)
	if err != nil {
		return contract.ReadFailure(err)
	}
	if found {
		return nil
	}
	return svc.limits.Admit(ctx, req.Tenant, pg.TenantCounts{Groups: 1})
}

// GroupDeletion is what a deletion of a group removed.
type GroupDeletion struct {
	Cursors int
	// Registration says that the group itself was deleted, not only its cursors.
	Registration bool
}

// DeleteGroup deletes a group's cursors in one queue, or in all if queue is nil. With registration, it also deletes the
// group and its settings. Each queue has its own transaction. A missing group is no error.
func (svc *Service) DeleteGroup(
	ctx context.Context, tenant uuid.UUID, group string, queue *string, registration bool,
) (out GroupDeletion, err error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), svc.timing.Bulk)
	defer cancel()
	if !contract.ValidName(group) || queue != nil && !contract.ValidName(*queue) {
		return out, nil
	}
	var queues []string
	if queue != nil {
		queues = []string{*queue}
	} else if queues, err = svc.db.GroupsNamed(ctx, tenant, group); err != nil {
		return out, contract.MarkUnreachable(err)
	}
	for _, name := range queues {
		if err := grant.Require(ctx, grant.ToManage(name)); err != nil {
			return out, err
		}
	}
	for _, name := range queues {
		moved, err := svc.db.DeleteGroup(ctx, pg.QueueName{Tenant: tenant, Name: name}, group, registration)
		if errors.Is(err, pg.ErrNoQueue) || errors.Is(err, pg.ErrNoGroup) {
			continue
		}
		if err != nil {
			return out, contract.MarkUnreachable(err)
		}
		out.Cursors += moved.Cursors
		out.Registration = out.Registration || registration
		svc.dispatcher.Wakes().CursorsMoved(tenant, name, group, moved, registration)
	}
	return out, nil
}

// Resubscribe sets where a group starts in partitions in which it has no cursor yet. It moves no cursor, and returns
// the number of queues in which the group is registered.
func (svc *Service) Resubscribe(
	ctx context.Context, tenant uuid.UUID, group string, at time.Time,
) (queues int, err error) {
	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()
	if !contract.ValidName(group) {
		return 0, nil
	}
	queues, err = svc.db.Resubscribe(ctx, tenant, group, at)
	return queues, contract.MarkUnreachable(err)
}
