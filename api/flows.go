package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/google/uuid"

	"waggle/api/internal/web"
	"waggle/client"
	"waggle/feature/flow"
	"waggle/feature/job"
	"waggle/internal/domain/taskinfo"
)

var (
	flowFields    = fieldSet{Of: "a flow", Names: []string{"id", "name", "onFailure", "stages"}}
	stageFields   = fieldSet{Of: "a stage", Names: []string{"jobs", "single"}}
	flowJobFields = fieldSet{
		Of:    "a job of a flow",
		Names: []string{"queue", "group", "partition", "key", "headers", "schemaVersion", "payload"},
	}
)

// flowHandlers submits, shows and cancels flows.
type flowHandlers struct {
	flows *flow.Service
}

func (s *flowHandlers) flowRoutes() []*web.Route {
	return []*web.Route{
		taskRoute("/api/v1/flows", s.listFlows, s.submitFlow),
		taskRoute("/api/v1/flows/:id/jobs", s.listFlowJobs, nil),
		taskRoute("/api/v1/flows/:id/inputs", s.listFlowInputs, nil),
		taskRoute("/api/v1/flows/:id/cancel", nil, s.cancelFlow),
		taskRoute("/api/v1/flows/:id", s.showFlow, nil),
	}
}

// submitFlow is POST /api/v1/flows.
func (s *flowHandlers) submitFlow(ctx context.Context, x *web.Exchange, body []byte) (any, error) {
	plan, err := readFlowPlan(body)
	if err != nil {
		return nil, job.Invalid("%v", err)
	}

	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	plan.Submit = parameters.text("submit")
	plan.Awaited = parameters.flag("awaited")
	origin := client.FlowOrigin{
		Parent:  parameters.text("parent"),
		Earlier: parameters.number("earlier", 0),
		Equal:   parameters.number("equal", 0),
		Headers: parameters.text("headers"),
	}
	if parameters.err != nil {
		return nil, job.Invalid("%v", parameters.err)
	}
	if plan.Awaited && origin.Parent != "" {
		return nil, job.Invalid("awaited and parent are both set; send only one of them")
	}

	var response struct {
		ID        string `json:"id"`
		Duplicate bool   `json:"duplicate"`
	}
	flows := s.flows
	if origin.Parent != "" {
		response.ID, response.Duplicate, err = flows.SubmitFromHandler(ctx, x.Tenant, x.ProducerSub, plan, origin)
		return response, err
	}

	response.ID = plan.ID
	response.Duplicate, err = flows.Submit(ctx, x.Tenant, x.ProducerSub, plan)
	return response, err
}

func readFlowPlan(body []byte) (flow.Plan, error) {
	r := flowFields.readBodyFields(body)
	plan := flow.Plan{ID: r.text("id", uuid.NewString()), Name: r.text("name", "")}

	onFailure := r.text("onFailure", "stop")
	plan.Continues = onFailure == "continue"
	if onFailure != "stop" && !plan.Continues {
		r.note(errors.New("onFailure must be stop or continue"))
	}
	stages := r.list("stages", taskinfo.MaxStages, "a flow has at most 100; let its last job submit another flow")
	if len(stages) == 0 {
		r.note(errors.New("stages must have at least one stage"))
	}
	if r.err != nil {
		return plan, r.err
	}

	room := taskinfo.MaxFlowJobs
	for i, raw := range stages {
		stage, err := readStage(fmt.Sprintf("stages[%d]", i), raw, room)
		if err != nil {
			return plan, err
		}
		plan.Stages = append(plan.Stages, stage)
		room -= len(stage.Jobs)
	}
	return plan, nil
}

func readStage(path string, raw []byte, room int) (flow.Stage, error) {
	r := stageFields.readFields(raw)
	jobs := r.list("jobs", room, "a flow has at most 10,000; give each job more work, or submit several flows")
	stage := flow.Stage{Single: r.flag("single"), Jobs: make([]flow.Job, len(jobs))}
	if r.err != nil {
		return stage, fmt.Errorf("%s: %w", path, r.err)
	}

	for i := range jobs {
		fields := flowJobFields.readFields(jobs[i])
		group := cmp.Or(fields.text("group", ""), taskinfo.Group)
		fields.note(checkName("group", group))
		stage.Jobs[i] = flow.Job{PushItem: fields.message(), Group: group}
		if fields.err != nil {
			return stage, fmt.Errorf("%s.jobs[%d]: %w", path, i, fields.err)
		}
	}
	return stage, nil
}

// showFlow is GET /api/v1/flows/:id.
func (s *flowHandlers) showFlow(ctx context.Context, x *web.Exchange, _ []byte) (any, error) {
	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	read := s.flows.Status
	if parameters.flag("details") {
		read = s.flows.Describe
	}

	wait, err := readStatusWait(x, &parameters)
	if err != nil {
		return nil, job.Invalid("%v", err)
	}
	return read(ctx, x.Tenant, x.Names[0], job.Wait{For: wait, Unless: x.Draining})
}

// listFlows is GET /api/v1/flows.
func (s *flowHandlers) listFlows(ctx context.Context, x *web.Exchange, _ []byte) (any, error) {
	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	query := client.FlowQuery{
		Queue: parameters.text("queue"), State: client.FlowState(parameters.text("state")),
		After: parameters.text("after"), Limit: clampPage(parameters.number("limit", defaultPage)),
	}
	if parameters.err != nil {
		return nil, job.Invalid("%v", parameters.err)
	}
	return s.flows.List(ctx, x.Tenant, query)
}

func readJobPage(parameters *typed) client.FlowJobQuery {
	limit := clampPage(parameters.number("limit", defaultPage))
	return client.FlowJobQuery{After: parameters.text("after"), Limit: limit}
}

// listFlowJobs is GET /api/v1/flows/:id/jobs.
func (s *flowHandlers) listFlowJobs(ctx context.Context, x *web.Exchange, _ []byte) (any, error) {
	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	query := readJobPage(&parameters)
	query.Stage, query.Failed = parameters.number("stage", 0), parameters.flag("failed")
	query.Details = parameters.flag("details")
	if parameters.err != nil {
		return nil, job.Invalid("%v", parameters.err)
	}
	return s.flows.Jobs(ctx, x.Tenant, x.Names[0], query)
}

// listFlowInputs is GET /api/v1/flows/:id/inputs.
func (s *flowHandlers) listFlowInputs(ctx context.Context, x *web.Exchange, _ []byte) (any, error) {
	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	query := readJobPage(&parameters)
	position := parameters.number("position", -1)
	if parameters.err != nil {
		return nil, job.Invalid("%v", parameters.err)
	}

	lease, err := uuid.Parse(parameters.text("leaseId"))
	if err != nil {
		return nil, job.Invalid("leaseId must be that of the pop which delivered the job")
	}
	return s.flows.Inputs(ctx, x.Tenant, x.Names[0], flow.Holder{Position: position, Lease: lease}, query)
}

// cancelFlow is POST /api/v1/flows/:id/cancel.
func (s *flowHandlers) cancelFlow(ctx context.Context, x *web.Exchange, _ []byte) (any, error) {
	state, err := s.flows.Cancel(ctx, x.Tenant, x.ProducerSub, x.Names[0])
	return struct {
		State client.FlowState `json:"state"`
	}{state}, err
}
