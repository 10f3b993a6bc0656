package api

import (
	"context"
	"errors"

	"github.com/google/uuid"

	"waggle/api/internal/web"
	"waggle/feature/job"
	"waggle/feature/step"
	"waggle/internal/domain/stepinfo"
)

var (
	suspensionFields = fieldSet{
		Of: "a suspension", Names: []string{"leaseId", "partitionId", "offset", "idempotencyKey", "name", "names"},
	}
	signalFields = fieldSet{Of: "a signal", Names: []string{"app", "name", "value", "requestId"}}
	forgetFields = fieldSet{Of: "a signal to forget", Names: []string{"app", "name"}}
)

// stepHandlers serves steps, signals and messages to jobs.
type stepHandlers struct {
	steps *step.Service
}

func (s *stepHandlers) stepRoutes() []*web.Route {
	return []*web.Route{
		taskRoute("/api/v1/tasks/steps", s.listSteps, s.storeStep),
		taskRoute("/api/v1/tasks/steps/batch", nil, s.serveStepBatch),
		taskRoute("/api/v1/tasks/suspend", nil, s.suspendJob),
		taskRoute("/api/v1/tasks/signal", nil, s.sendSignal),
		taskRoute("/api/v1/tasks/signal/forget", nil, s.forgetSignal),
		taskRoute("/api/v1/tasks/send", nil, s.sendToJob),
		taskRoute("/api/v1/tasks/waits", nil, s.watchWaits),
		taskRoute("/api/v1/tasks/undo", s.listUndos, s.storeUndo),
	}
}

// listSteps is GET /api/v1/tasks/steps.
func (s *stepHandlers) listSteps(ctx context.Context, x *web.Exchange, _ []byte) (any, error) {
	queue, key, err := readSteppedJob(x)
	if err != nil {
		return nil, err
	}

	steps, err := s.steps.Read(ctx, x.Tenant, queue, key)
	return struct {
		Steps     []stepinfo.Step `json:"steps"`
		Workflows bool            `json:"workflows,omitempty"`
	}{steps, s.steps.HasWorkflows()}, err
}

// readSteppedJob reads the query that names a job by its queue and its idempotency key.
func readSteppedJob(x *web.Exchange) (queue string, key uuid.UUID, _ error) {
	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	queue = parameters.text("queue")
	key, err := parseIdempotencyKey(parameters.text("idempotencyKey"))
	if err := errors.Join(parameters.err, checkName("queue", queue), err); err != nil {
		return "", uuid.Nil, job.Invalid("%v", err)
	}
	return queue, key, nil
}

// storeStep is POST /api/v1/tasks/steps.
func (s *stepHandlers) storeStep(ctx context.Context, x *web.Exchange, body []byte) (any, error) {
	r := stepFields.readBodyFields(body)
	holder := r.holder(x.Tenant)
	request := r.stepRequest()
	if r.err != nil {
		return nil, job.Invalid("%v", r.err)
	}
	return s.steps.Store(ctx, holder, request)
}

// suspendJob is POST /api/v1/tasks/suspend.
func (s *stepHandlers) suspendJob(ctx context.Context, x *web.Exchange, body []byte) (any, error) {
	r := suspensionFields.readBodyFields(body)
	holder := r.holder(x.Tenant)
	waits := r.waitNames("names")
	switch {
	case len(waits) == 0:
		waits = []string{r.stepName()}
	case !isAbsent(r.object["name"]):
		r.note(errors.New("name and names are both set; send only one of them"))
	}
	if r.err != nil {
		return nil, job.Invalid("%v", r.err)
	}

	suspended, err := s.steps.Suspend(ctx, holder, waits...)
	return struct {
		Suspended bool `json:"suspended"`
	}{suspended}, err
}

// sendSignal is POST /api/v1/tasks/signal.
func (s *stepHandlers) sendSignal(ctx context.Context, x *web.Exchange, body []byte) (any, error) {
	r := signalFields.readBodyFields(body)
	signal := step.Signal{
		App: r.taskName("app"), Name: r.stepName(), Value: r.stepValue(), Request: r.text("requestId", ""),
	}
	if signal.Request != "" {
		r.note(stepinfo.CheckName("requestId", signal.Request))
	}
	if r.err != nil {
		return nil, job.Invalid("%v", r.err)
	}

	duplicate, err := s.steps.Send(ctx, x.Tenant, signal)
	return struct {
		Duplicate bool `json:"duplicate"`
	}{duplicate}, err
}

// forgetSignal is POST /api/v1/tasks/signal/forget.
func (s *stepHandlers) forgetSignal(ctx context.Context, x *web.Exchange, body []byte) (any, error) {
	r := forgetFields.readBodyFields(body)
	app, name := r.taskName("app"), r.stepName()
	if r.err != nil {
		return nil, job.Invalid("%v", r.err)
	}

	forgotten, err := s.steps.Forget(ctx, x.Tenant, app, name)
	return struct {
		Forgotten bool `json:"forgotten"`
	}{forgotten}, err
}

func parseIdempotencyKey(text string) (uuid.UUID, error) {
	if text == "" {
		return uuid.Nil, errors.New("idempotencyKey is required; it is the job's first message ID")
	}
	return stepinfo.JobKey(text), nil
}
