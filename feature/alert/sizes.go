package alert

import (
	"context"
	"fmt"

	"github.com/google/uuid"

	"waggle/internal/domain/health"
	"waggle/internal/domain/queuesize"
	"waggle/pg"
)

// checkSizes finds the queues that are near their limit, and those that only grow.
func (j *Job) checkSizes(ctx context.Context, _ Settings, _ *state) (map[string]*observation, error) {
	queues, err := j.large.scope(ctx, j.service.env.DB, sizePage)
	if err != nil {
		return nil, err
	}
	mayGrowFast := func(r *queuesize.Report) bool { return r.Policy.Unbounded() && r.StoredBytes >= health.FastGrowth }
	query := pg.SizeQuery{Among: queues, Limit: maxListed, Growth: mayGrowFast}
	reports, err := j.service.env.DB.QueueSizes(ctx, query)
	if err != nil {
		return nil, err
	}

	var suspects []pg.QueueName
	limits, growth := newObservation(), newObservation()
	for _, r := range reports {
		tenant, err := uuid.Parse(r.Tenant)
		if err != nil {
			return nil, fmt.Errorf("read tenant: %w", err)
		}
		if r.NearlyFull() || mayGrowFast(r) {
			suspects = append(suspects, pg.QueueName{Tenant: tenant, Name: r.Queue})
		}

		size, subject := health.Size{Report: r}, tenantSubject(tenant, r.Queue)
		limits.add(subject, size.CheckLimit())
		if size.GrowsFast() {
			growth.add(subject, size.CheckGrowth())
		} else {
			growth.add(subject, nil)
		}
	}

	// The fullest and the largest come first, so the queues that were left out are healthy if the last one is.
	if len(reports) == maxListed {
		last := reports[maxListed-1]
		limits.partial = last.NearlyFull()
		growth.partial = last.NearlyFull() || last.StoredBytes >= health.FastGrowth
	}
	j.large.finish(suspects)
	return map[string]*observation{kindQueueSize: limits, kindQueueGrowth: growth}, nil
}
