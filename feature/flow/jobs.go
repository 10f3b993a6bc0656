package flow

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"

	"github.com/google/uuid"

	"waggle/broker/segment"
	"waggle/client"
	"waggle/feature"
	"waggle/feature/flow/store"
	"waggle/feature/job"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

// pageBytes bounds the outcomes of a page of jobs.
const pageBytes = 1 << 20

var (
	errBadAfter  = job.Invalid("after must be the nextAfter of the previous page")
	errLeaseLost = feature.Refuse(http.StatusConflict, "lease_lost",
		"the lease does not hold this job of the flow; stop the handler: the job has ended or will run again")
)

// JobPage is a part of a stage.
type JobPage = client.Page[client.FlowJob]

// Jobs returns a page of one stage. With Details, it omits large results. The query's Limit must be positive.
func (s *Service) Jobs(ctx context.Context, tenant uuid.UUID, id string, query client.FlowJobQuery) (JobPage, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()

	flow, err := s.findFor(ctx, tenant, id, grant.ToInspect)
	if err != nil {
		return JobPage{}, err
	}
	if query.Stage < 0 || query.Stage >= len(flow.StageSizes) {
		return JobPage{}, job.Invalid("stage must be from 0 to %d", len(flow.StageSizes)-1)
	}
	return s.page(ctx, flow, query)
}

// Holder is a worker that runs a job of a flow.
type Holder struct {
	// Position is the job's.
	Position int
	// Lease must hold the job.
	Lease uuid.UUID
}

// Inputs is Jobs for the stage before that of the holder's job.
func (s *Service) Inputs(
	ctx context.Context, tenant uuid.UUID, id string, holder Holder, query client.FlowJobQuery,
) (JobPage, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()

	flow, err := s.find(ctx, tenant, id)
	if err != nil {
		return JobPage{}, err
	}
	held, err := s.jobAt(ctx, flow, holder.Position)
	if err != nil {
		return JobPage{}, err
	}
	if err := s.checkLease(ctx, held, holder.Lease); err != nil {
		return JobPage{}, err
	}

	if held.Stage == 0 {
		return JobPage{Rows: []client.FlowJob{}}, nil
	}
	query.Stage = held.Stage - 1
	return s.page(ctx, flow, query)
}

func (s *Service) checkLease(ctx context.Context, held *store.Listed, lease uuid.UUID) error {
	if err := grant.RequireStored(ctx, grant.ToConsume(held.Queue, held.GroupName)); err != nil {
		return err
	}
	if held.QueueID == 0 {
		return errLeaseLost
	}

	standing, err := s.env.Broker.InspectJob(ctx, held.Place())
	if err != nil && !errors.Is(err, pg.ErrNoGroup) {
		return err
	}
	if standing.State != jobinfo.Leased || standing.Lease != lease {
		return errLeaseLost
	}
	return nil
}

func (s *Service) page(ctx context.Context, flow *store.Flow, query client.FlowJobQuery) (JobPage, error) {
	selection := store.Selection{Flow: flow.Ref, Limit: query.Limit + 1, MaxBytes: pageBytes, OmitsLarge: query.Details}
	selection.First, selection.End = flow.Positions(query.Stage)
	if query.Failed {
		selection.States = store.FailedStates
	}
	if query.After != "" {
		after, err := strconv.ParseUint(query.After, 10, 16)
		if err != nil {
			return JobPage{}, errBadAfter
		}
		selection.First = max(selection.First, int(after)+1)
	}
	rows, err := store.ListJobs(ctx, s.env.DB, selection)
	if err != nil {
		return JobPage{}, err
	}

	page := JobPage{Rows: []client.FlowJob{}}
	bytes := 0
	for i, row := range rows {
		if i == query.Limit || bytes >= pageBytes {
			page = truncated(page, strconv.Itoa(rows[i-1].Position))
			break
		}
		described, err := s.describe(row)
		if err != nil {
			return JobPage{}, err
		}
		if query.Details {
			omitLargeResult(described)
		}
		page.Rows = append(page.Rows, *described)
		bytes += max(len(row.Body), len(described.Result)) // an encrypted body is compressed
	}

	if query.Details {
		s.addStates(ctx, rows, page.Rows)
	}
	return page, nil
}

func (s *Service) jobAt(ctx context.Context, flow *store.Flow, position int) (*store.Listed, error) {
	if position < 0 || position >= flow.Jobs() {
		return nil, job.Invalid("position must be that in the job's header waggle-flow")
	}

	selection := store.Selection{
		Flow: flow.Ref, First: position, End: position + 1, Limit: 1, MaxBytes: pageBytes, OmitsLarge: true,
	}
	rows, err := store.ListJobs(ctx, s.env.DB, selection)
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, ErrNotFound
	}
	return rows[0], nil
}

func (s *Service) describeAt(ctx context.Context, flow *store.Flow, position int) (*client.FlowJob, error) {
	row, err := s.jobAt(ctx, flow, position)
	if err != nil {
		return nil, err
	}

	described, err := s.describe(row)
	if err != nil {
		return nil, err
	}
	omitLargeResult(described)
	return described, nil
}

// omitLargeResult removes those that the statement has loaded all the same: a failure's, or a compressed one.
func omitLargeResult(described *client.FlowJob) {
	if len(described.Result) > jobinfo.LargeValueBytes {
		described.Result, described.ResultOmitted = nil, true
	}
}

func (s *Service) describe(row *store.Listed) (_ *client.FlowJob, err error) {
	described := &client.FlowJob{
		Position: row.Position, Stage: row.Stage, Task: row.Task, Queue: row.Queue, Group: row.GroupName,
		State: row.State, ResultOmitted: row.IsOmitted,
	}
	if row.State == store.Replayed {
		described.State = client.JobRunning
	}
	if row.PartitionName != nil {
		described.Partition, described.Offset = *row.PartitionName, &row.Offset
	}

	body := row.Body
	if row.Sealed && body != nil {
		if body, err = segment.OpenPayload(body, s.env.Keys.FlowOutcome(row.Flow, row.Position)); err != nil {
			return nil, feature.Refuse(http.StatusServiceUnavailable, "encryption_key_missing",
				"the job's outcome cannot be read: %v; check --encryption-keys-file of every broker", err)
		}
	}

	errorText, result, err := jobinfo.DecodeBody(body, 1, 0)
	described.Error = errorText
	if result != "" {
		described.Result = json.RawMessage(result)
	}
	return described, err
}
