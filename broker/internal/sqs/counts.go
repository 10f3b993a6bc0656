package sqs

import (
	"context"

	"github.com/google/uuid"

	"waggle/broker/internal/contract"
	"waggle/pg"
)

// CountQuery selects the messages of SQSGroup in this queue. Held timers are counted only with withTimers.
func (q SQSQueue) CountQuery(withTimers bool) pg.SQSCountQuery {
	return pg.SQSCountQuery{
		Queue: pg.QueueName{Tenant: q.Tenant(), Name: q.Name()}, QueueID: q.ID(), Group: contract.SQSGroup,
		DelaySeconds: int64(q.Options().DelayedProcessing), Compacted: q.EverCompacted(), WithTimers: withTimers,
	}
}

// SQSCounts are the numbers that SQS's GetQueueAttributes reports.
type SQSCounts = pg.SQSCounts

// CountSQSMessages returns nil if the queue has no SQSGroup, and ErrUnknownQueue if it does not exist.
func (svc *Service) CountSQSMessages(ctx context.Context, tenant uuid.UUID, name string) (*SQSCounts, error) {
	q, err := svc.RefreshSQSQueue(ctx, tenant, name)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(pg.InHistory(ctx, q.History()), svc.timing.Database)
	defer cancel()
	_, found, err := svc.db.FindGroup(ctx, q.ID(), contract.SQSGroup)
	if err != nil {
		return nil, contract.MarkUnreachable(err)
	}
	if !found {
		return nil, nil
	}

	counts, err := svc.db.CountSQSMessages(ctx, q.CountQuery(true))
	if err != nil {
		return nil, contract.MarkUnreachable(err)
	}
	return &counts, nil
}
