package alert

import (
	"context"
	"fmt"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker"
	"waggle/internal/domain/health"
	"waggle/pg"
)

// checkOpenLimit finds the groups in which maxOpen has stopped a partition.
func (j *Job) checkOpenLimit(ctx context.Context, settings Settings, s *state) (map[string]*observation, error) {
	env := j.service.env
	queues, err := j.crowded.scope(ctx, env.DB, groupPage)
	if err != nil {
		return nil, err
	}
	groups, err := env.DB.CrowdedGroups(ctx, queues, broker.MaxReadAhead, maxListed)
	if err != nil {
		return nil, err
	}

	var suspects []pg.QueueName
	seen := newObservation()
	seen.partial = len(groups) == maxListed
	for _, g := range groups {
		tenant, err := uuid.Parse(g.Tenant)
		if err != nil {
			return nil, fmt.Errorf("read tenant: %w", err)
		}
		suspects = append(suspects, pg.QueueName{Tenant: tenant, Name: g.Queue})

		limit := health.OpenLimit{
			Group: health.Group{Tenant: g.Tenant, Queue: g.Queue, Name: g.Group},
			Open:  g.Open, MaxOpen: g.MaxOpen, Highest: int64(env.Broker.HighestMaxOpen()),
			Partition: g.Partition, Waiting: g.Waiting, Unread: g.Unread,
		}
		if !limit.Stopped() || settings.carriesAlerts(tenant, g.Queue) {
			continue
		}

		// Finding the key takes a scan of the open messages. A firing alert keeps its summary, so it needs none.
		subject := tenantSubject(tenant, g.Queue, g.Group)
		if known := s.Alerts[kindOpenLimit][subject]; known == nil || !known.Firing {
			limit.Key, err = j.service.config.BusyKey(ctx, tenant, g.Queue, g.Group, g.Partition)
			if err != nil { // the alert is sent without it
				env.Logger.Debug("busy key not read", zap.String("subject", subject), zap.Error(err))
			}
		}
		seen.add(subject, limit.Check())
	}
	j.crowded.finish(suspects)
	return map[string]*observation{kindOpenLimit: seen}, nil
}
