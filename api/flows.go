package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/feature/flow"
	"waggle/feature/job"
	"waggle/internal/domain/taskinfo"
)

var (
	flowFields    = fieldSet{of: "a flow", names: []string{"id", "name", "onFailure", "stages"}}
	stageFields   = fieldSet{of: "a stage", names: []string{"jobs", "single"}}
	flowJobFields = fieldSet{
		of:    "a job of a flow",
		names: []string{"queue", "group", "partition", "key", "headers", "schemaVersion", "payload"},
	}
)

func (s *Server) flowRoutes() []*route {
	return []*route{
		taskRoute("/api/v1/flows", s.listFlows, s.submitFlow),
		taskRoute("/api/v1/flows/:id/jobs", s.listFlowJobs, nil),
		taskRoute("/api/v1/flows/:id/inputs", s.listFlowInputs, nil),
		taskRoute("/api/v1/flows/:id/cancel", nil, s.cancelFlow),
		taskRoute("/api/v1/flows/:id", s.showFlow, nil),
	}
}

// submitFlow is POST /api/v1/flows.
func (s *Server) submitFlow(ctx context.Context, x *exchange, body []byte) (any, error) {
	plan, err := readFlowPlan(body)
	if err != nil {
		return nil, job.Invalid("%v", err)
	}

	parameters := typed{query: parseQuery(x.r.URL.RawQuery)}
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
	flows := s.parts.Flows
	if origin.Parent != "" {
		response.ID, response.Duplicate, err = flows.SubmitFromHandler(ctx, x.tenant, x.producerSub, plan, origin)
		return response, err
	}

	response.ID = plan.ID
	response.Duplicate, err = flows.Submit(ctx, x.tenant, x.producerSub, plan)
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
func (s *Server) showFlow(ctx context.Context, x *exchange, _ []byte) (any, error) {
	parameters := typed{query: parseQuery(x.r.URL.RawQuery)}
	read := s.parts.Flows.Status
	if parameters.flag("details") {
		read = s.parts.Flows.Describe
	}

	wait, err := x.readStatusWait(&parameters)
	if err != nil {
		return nil, job.Invalid("%v", err)
	}
	return read(ctx, x.tenant, x.names[0], job.Wait{For: wait, Unless: s.parts.Draining})
}

// listFlows is GET /api/v1/flows.
func (s *Server) listFlows(ctx context.Context, x *exchange, _ []byte) (any, error) {
	parameters := typed{query: parseQuery(x.r.URL.RawQuery)}
	query := client.FlowQuery{
		Queue: parameters.text("queue"), State: client.FlowState(parameters.text("state")),
		After: parameters.text("after"), Limit: clampPage(parameters.number("limit", defaultPage)),
	}
	if parameters.err != nil {
		return nil, job.Invalid("%v", parameters.err)
	}
	return s.parts.Flows.List(ctx, x.tenant, query)
}

func readJobPage(parameters *typed) client.FlowJobQuery {
	limit := clampPage(parameters.number("limit", defaultPage))
	return client.FlowJobQuery{After: parameters.text("after"), Limit: limit}
}

// listFlowJobs is GET /api/v1/flows/:id/jobs.
func (s *Server) listFlowJobs(ctx context.Context, x *exchange, _ []byte) (any, error) {
	parameters := typed{query: parseQuery(x.r.URL.RawQuery)}
	query := readJobPage(&parameters)
	query.Stage, query.Failed = parameters.number("stage", 0), parameters.flag("failed")
	query.Details = parameters.flag("details")
	if parameters.err != nil {
		return nil, job.Invalid("%v", parameters.err)
	}
	return s.parts.Flows.Jobs(ctx, x.tenant, x.names[0], query)
}

// listFlowInputs is GET /api/v1/flows/:id/inputs.
func (s *Server) listFlowInputs(ctx context.Context, x *exchange, _ []byte) (any, error) {
	parameters := typed{query: parseQuery(x.r.URL.RawQuery)}
	query := readJobPage(&parameters)
	position := parameters.number("position", -1)
	if parameters.err != nil {
		return nil, job.Invalid("%v", parameters.err)
	}

	lease, err := uuid.Parse(parameters.text("leaseId"))
	if err != nil {
		return nil, job.Invalid("leaseId must be that of the pop which delivered the job")
	}
	return s.parts.Flows.Inputs(ctx, x.tenant, x.names[0], flow.Holder{Position: position, Lease: lease}, query)
}

// cancelFlow is POST /api/v1/flows/:id/cancel.
func (s *Server) cancelFlow(ctx context.Context, x *exchange, _ []byte) (any, error) {
	state, err := s.parts.Flows.Cancel(ctx, x.tenant, x.producerSub, x.names[0])
	return struct {
		State client.FlowState `json:"state"`
	}{state}, err
}
