package flow

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/feature/flow/store"
	"waggle/feature/job"
	"waggle/internal/domain/grant"
	"waggle/pg"
)

const (
	// maxListed bounds the flows that one page of a list reads.
	maxListed = 2000
	// explainTimeout bounds the status of the job that a flow waits for, which needs its group's lock.
	explainTimeout = 2 * time.Second
)

// Status returns a flow's status once it is not running, or at the end of the wait.
func (s *Service) Status(ctx context.Context, tenant uuid.UUID, id string, wait job.Wait) (*client.Flow, error) {
	return s.status(ctx, tenant, id, wait, false)
}

func (s *Service) status(
	ctx context.Context, tenant uuid.UUID, id string, wait job.Wait, details bool,
) (*client.Flow, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), wait.For+requestTimeout)
	defer cancel()

	flow, err := s.findFor(ctx, tenant, id, grant.ToInspect)
	if err != nil {
		return nil, err
	}
	if wait.For > 0 && flow.State() == client.FlowRunning {
		if err := s.waits.await(ctx, flow.Ref, wait); err != nil {
			return nil, err
		}
		return s.status(ctx, tenant, id, job.Wait{}, details)
	}

	status := summaryOf(flow)
	err = s.addStages(ctx, flow, &status)
	if err == nil && details {
		err = s.addUnfinished(ctx, flow, &status)
	}
	return &status, err
}

func summaryOf(flow *store.Flow) client.Flow {
	summary := client.Flow{
		ID: flow.ID, Name: flow.Name, State: flow.State(), OnFailure: "stop", Queues: flow.Queues, Stage: flow.Stage,
		StageCount: len(flow.StageSizes), Jobs: flow.Jobs(), CreatedAt: flow.CreatedAt.UTC(), Blocked: flow.Blocked,
	}
	if flow.Continues {
		summary.OnFailure = "continue"
	}
	if flow.EndedAt != nil {
		summary.EndedAt = flow.EndedAt.UTC()
	}
	return summary
}

func (s *Service) addStages(ctx context.Context, flow *store.Flow, status *client.Flow) error {
	counts, err := store.CountStages(ctx, s.env.DB, flow.Ref)
	if err != nil {
		return err
	}
	for i, size := range flow.StageSizes {
		status.Stages = append(status.Stages, client.FlowStage{Jobs: size, Single: flow.Singles[i], Tasks: []string{}})
	}

	var current store.StageCount
	for _, count := range counts {
		stage := &status.Stages[count.Stage]
		stage.Running, stage.Completed, stage.Failed = count.Running, count.Completed, count.Failed
		stage.Cancelled, stage.Tasks = count.Cancelled, count.Tasks
		if count.Stage == flow.Stage {
			current = count
		}
	}

	if current.FirstFailed != nil {
		if status.Failure, err = s.describeAt(ctx, flow, *current.FirstFailed); err != nil {
			return err
		}
	}
	if current.FirstRunning != nil {
		if status.WaitingFor, err = s.describeAt(ctx, flow, *current.FirstRunning); err != nil {
			return err
		}
		s.explain(ctx, flow.Tenant, status.WaitingFor)
	}
	return nil
}

// explain adds where a running job stands in its group, if that can be read.
func (s *Service) explain(ctx context.Context, tenant uuid.UUID, running *client.FlowJob) {
	if running.Offset == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()

	name := job.Name{
		Tenant: tenant, Queue: running.Queue, Group: running.Group,
		Partition: running.Partition, Offset: running.Offset,
	}
	if status, err := s.jobs.Status(ctx, name, job.Wait{}); err == nil {
		running.State, running.DueAt, running.Error = client.JobState(status.State), status.DueAt, status.LastError
	}
}

// List returns a page of the flows that the caller may inspect, newest first. The query's Limit must be positive.
func (s *Service) List(
	ctx context.Context, tenant uuid.UUID, query client.FlowQuery,
) (client.Page[client.Flow], error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	page := client.Page[client.Flow]{Rows: []client.Flow{}}
	before, err := checkQuery(query)
	if err != nil {
		return page, err
	}

	unfinished := query.State == client.FlowRunning || query.State == client.FlowFailed
	for read, batch := 0, query.Limit+1; read < maxListed; read, batch = read+batch, maxListed/2 {
		flows, err := store.List(ctx, s.env.DB, tenant, unfinished, before, batch)
		if err != nil {
			return page, err
		}

		for _, flow := range flows {
			if selects(ctx, query, flow) {
				if len(page.Rows) == query.Limit {
					return truncated(page, before.String()), nil
				}
				page.Rows = append(page.Rows, summaryOf(flow))
			}
			before = flow.Ref
		}
		if len(flows) < batch {
			return page, nil
		}
	}
	return truncated(page, before.String()), nil
}

func truncated[T any](page client.Page[T], nextAfter string) client.Page[T] {
	page.Truncated, page.NextAfter = true, nextAfter
	return page
}

func checkQuery(query client.FlowQuery) (before uuid.UUID, err error) {
	switch query.State {
	case "", client.FlowRunning, client.FlowCompleted, client.FlowFailed, client.FlowCancelled:
	default:
		return before, job.Invalid("state must be running, completed, failed or cancelled")
	}

	if query.After == "" {
		return uuid.Max, nil
	}
	if before, err = uuid.Parse(query.After); err != nil {
		return before, errBadAfter
	}
	return before, nil
}

func selects(ctx context.Context, query client.FlowQuery, flow *store.Flow) bool {
	switch {
	case query.State != "" && flow.State() != query.State:
		return false
	case query.Queue != "" && !slices.Contains(flow.Queues, query.Queue):
		return false
	case len(flow.Queues) == 0: // nothing says which team it belongs to
		return grant.From(ctx).Allows(grant.ToInspect("*"))
	}
	return requireAll(ctx, flow, grant.ToInspect) == nil
}
