package flow

import (
	"context"
	"errors"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/feature/flow/store"
	"waggle/feature/job"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

// cancelsAtOnce is how many cancellations can share a round of their group.
const cancelsAtOnce = 500

// Cancel keeps later stages from starting, and then cancels the running jobs. After an error, call it again.
func (s *Service) Cancel(ctx context.Context, tenant uuid.UUID, subject, id string) (_ client.FlowState, err error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()

	flow, err := s.findFor(ctx, tenant, id, grant.ToProduce)
	if err != nil {
		return "", err
	}
	isOwn := subject != "" && subject == string(flow.Owner)
	if !isOwn && requireAll(ctx, flow, grant.ToManage) != nil {
		return "", job.ErrNotOwned
	}

	ctx, work := audit.Begin(ctx, audit.Change{Tenant: tenant, Action: "flow.cancel", Target: id})
	defer func() { work.End(ctx, err) }()

	return s.stop(ctx, flow)
}

// stop is Cancel without a check of the caller.
func (s *Service) stop(ctx context.Context, flow *store.Flow) (client.FlowState, error) {
	cancelled, err := store.Cancel(ctx, s.env.DB, flow.Ref)
	if err != nil {
		return "", err
	}
	if !cancelled {
		return client.FlowCompleted, nil
	}
	return client.FlowCancelled, s.cancelJobs(ctx, flow)
}

func (s *Service) cancelJobs(ctx context.Context, flow *store.Flow) error {
	const all = taskinfo.MaxFlowJobs
	selection := store.Selection{Flow: flow.Ref, End: all, Limit: all, States: store.RunningStates}
	running, err := store.ListJobs(ctx, s.env.DB, selection)
	if err != nil {
		return err
	}

	var cancels errgroup.Group
	cancels.SetLimit(cancelsAtOnce)
	for _, row := range running {
		if row.QueueID == 0 {
			continue
		}
		cancels.Go(func() error {
			if _, err := s.env.Broker.CancelJob(ctx, row.Place()); !errors.Is(err, pg.ErrNoGroup) {
				return err
			}
			return nil
		})
	}
	return cancels.Wait()
}
