package ack

import (
	"context"
	"errors"

	"github.com/google/uuid"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/delivery/store"
	"waggle/broker/wireid"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
	"waggle/pg"
	"waggle/pg/leasework"
)

// WithLease runs the call in a round of its job's group, which the context must be granted to consume.
func (svc *Service) WithLease(ctx context.Context, call *leasework.Call) error {
	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()

	_, err := pg.Reloaded(ctx, svc.db, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, svc.withLease(ctx, call)
	})
	return err
}

func (svc *Service) withLease(ctx context.Context, call *leasework.Call) error {
	id, holdsJobs := wireid.ParseGroupLease(call.Lease)
	if !holdsJobs {
		return leasework.ErrNoTask
	}
	group, queue, err := svc.findGranted(ctx, call.Tenant, id)
	if err != nil {
		return err
	}
	if group == nil {
		return leasework.ErrLeaseLost
	}
	app, isOfApp := taskinfo.AppOf(queue)
	if !isOfApp || group.Name != taskinfo.Group {
		return leasework.ErrNoTask
	}

	// An unknown partition has the row ID 0, in which no lease holds a message.
	partitionID, _ := uuid.Parse(call.Job.PartitionID)
	partition, _ := svc.ids.OpenPartition(partitionID)
	err = group.WithLease(ctx, store.Place{Partition: partition, Offset: call.Job.Offset}, app, call)
	if errors.Is(err, pg.ErrNoGroup) {
		return leasework.ErrLeaseLost
	}
	return contract.MarkUnreachable(err)
}

// findGranted returns a group and the name of its queue. The group is nil unless it is the tenant's.
func (svc *Service) findGranted(ctx context.Context, tenant uuid.UUID, id int64) (*delivery.Group, string, error) {
	group, err := svc.delivery.Find(ctx, id)
	if err != nil || group == nil {
		return nil, "", contract.MarkUnreachable(err)
	}
	queues, err := svc.catalog.QueuesByID(ctx, []int64{group.Queue})
	if err != nil {
		return nil, "", contract.MarkUnreachable(err)
	}

	q := queues[group.Queue]
	if q == nil || q.Tenant != tenant {
		return nil, "", nil
	}
	if err := grant.Require(ctx, grant.ToConsume(q.Name, group.Name)); err != nil {
		return nil, "", err
	}
	return group, q.Name, nil
}
