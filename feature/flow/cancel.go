package flow

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/feature/flow/store"
	"waggle/feature/job"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/grant"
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

	cancelled, err := store.Cancel(ctx, s.env.DB, flow.Ref)
	if err != nil {
		return "", err
	}
	if !cancelled {
		return client.FlowCompleted, nil
	}
	_, err = s.cancelJobs(ctx, []*store.Flow{flow})
	return client.FlowCancelled, err
}

// cancelJobs cancels the running jobs of the flows side by side. It returns the flows that have none left to cancel,
// also with an error.
func (s *Service) cancelJobs(ctx context.Context, flows []*store.Flow) (done []*store.Flow, _ error) {
	running, err := store.RunningJobs(ctx, s.env.DB, flows)
	if err != nil {
		return nil, err
	}

	// A group's first cancellation changes its settings, and so would every other that shared its round.
	var firsts, others []store.RunningJob
	hasFirst := map[int64]bool{}
	for _, row := range running {
		if hasFirst[row.Group] {
			others = append(others, row)
		} else {
			firsts = append(firsts, row)
		}
		hasFirst[row.Group] = true
	}

	failed := map[uuid.UUID]bool{}
	err = s.cancelEach(ctx, firsts, failed)
	err = errors.Join(err, s.cancelEach(ctx, others, failed))
	done = slices.DeleteFunc(slices.Clone(flows), func(flow *store.Flow) bool { return failed[flow.Ref] })
	return done, err
}

// cancelEach adds the flows of the jobs that it cannot cancel to failed.
func (s *Service) cancelEach(ctx context.Context, jobs []store.RunningJob, failed map[uuid.UUID]bool) error {
	var mu sync.Mutex // guards failed
	var cancels errgroup.Group
	cancels.SetLimit(cancelsAtOnce)
	for _, row := range jobs {
		cancels.Go(func() error {
			_, err := s.env.Broker.CancelJob(ctx, row.Place)
			if err == nil || errors.Is(err, pg.ErrNoGroup) {
				return nil
			}

			mu.Lock()
			defer mu.Unlock()
			failed[row.Flow] = true
			return err
		})
	}
	return cancels.Wait()
}
