package task

import (
	"context"

	"waggle/feature/cron"
	"waggle/feature/taskregistry"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// Register is taskregistry.Service.Register that also makes the app's schedules follow its workers. declared has the
// tasks whose schedules the worker declares. It is empty for a worker that does not say, and so may declare any.
func (s *Service) Register(
	ctx context.Context, r taskregistry.Registration, declared taskinfo.Set,
) (registered taskregistry.Registered, _ error) {
	if declared == "" || !s.env.DB.HasStep(migration.DeclaredSchedules) {
		return s.Registry.Register(ctx, r)
	}
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()

	toConsume := func(queue string) grant.Need { return grant.ToConsume(queue, taskinfo.Group) }
	queues, err := taskregistry.GrantedQueues(ctx, r.App, toConsume)
	if err != nil {
		return registered, err
	}
	worker := &cron.Worker{
		Tenant: r.Tenant, App: r.App, ID: r.Worker, Queues: queues, Schedules: declared.Digests(),
		LiveFor: taskregistry.ConnectedFor,
	}

	if r.Renew && !r.Stopped {
		return s.renew(ctx, r, worker)
	}
	registered, err = s.Registry.Register(ctx, r)
	if err != nil {
		return registered, err
	}
	if !r.Stopped {
		if err := s.schedules.Adopt(ctx, worker); err != nil {
			return registered, err
		}
	}
	return registered, s.schedules.ReviewAfterChange(ctx, worker)
}

// renew records the worker even if the review fails, because it would otherwise soon count as gone.
func (s *Service) renew(
	ctx context.Context, r taskregistry.Registration, worker *cron.Worker,
) (taskregistry.Registered, error) {
	isSteady, reviewErr := s.schedules.ReviewBeforeRenewal(ctx, worker)
	registered, err := s.Registry.Register(ctx, r)
	switch {
	case err != nil:
		return registered, err
	case isSteady || reviewErr != nil:
		return registered, reviewErr
	default:
		return registered, s.schedules.Adopt(ctx, worker)
	}
}
