package api

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"waggle/api/internal/web"
	"waggle/feature/job"
	"waggle/feature/step"
	"waggle/internal/domain/stepinfo"
)

var (
	stepFields = fieldSet{Of: "a step", Names: []string{
		"leaseId", "partitionId", "offset", "idempotencyKey", "name", "kind", "value", "durationMs", "timeoutMs",
		"detach",
	}}
	suspensionFields = fieldSet{
		Of: "a suspension", Names: []string{"leaseId", "partitionId", "offset", "idempotencyKey", "name"},
	}
	signalFields = fieldSet{Of: "a signal", Names: []string{"app", "name", "value", "requestId"}}
)

// stepHandlers serves steps and signals.
type stepHandlers struct {
	steps *step.Service
}

func (s *stepHandlers) stepRoutes() []*web.Route {
	return []*web.Route{
		taskRoute("/api/v1/tasks/steps", s.listSteps, s.storeStep),
		taskRoute("/api/v1/tasks/steps/batch", nil, s.serveStepBatch),
		taskRoute("/api/v1/tasks/suspend", nil, s.suspendJob),
		taskRoute("/api/v1/tasks/signal", nil, s.sendSignal),
	}
}

// listSteps is GET /api/v1/tasks/steps.
func (s *stepHandlers) listSteps(ctx context.Context, x *web.Exchange, _ []byte) (any, error) {
	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	queue := parameters.text("queue")
	key, err := parseIdempotencyKey(parameters.text("idempotencyKey"))
	if err := errors.Join(parameters.err, checkName("queue", queue), err); err != nil {
		return nil, job.Invalid("%v", err)
	}

	steps, err := s.steps.Read(ctx, x.Tenant, queue, key)
	return struct {
		Steps []stepinfo.Step `json:"steps"`
	}{steps}, err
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
	wait := r.stepName()
	if r.err != nil {
		return nil, job.Invalid("%v", r.err)
	}

	suspended, err := s.steps.Suspend(ctx, holder, wait)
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

func parseIdempotencyKey(text string) (uuid.UUID, error) {
	if text == "" {
		return uuid.Nil, errors.New("idempotencyKey is required; it is the job's first message ID")
	}
	return stepinfo.JobKey(text), nil
}

func (r *fieldReader) holder(tenant uuid.UUID) step.Holder {
	holder := step.Holder{Tenant: tenant}
	var err error
	if holder.Lease, err = uuid.Parse(r.text("leaseId", "")); err != nil {
		r.note(errors.New("leaseId must be that of the pop which delivered the job"))
	}
	if holder.Job.PartitionID = r.text("partitionId", ""); uuid.Validate(holder.Job.PartitionID) != nil {
		r.note(errors.New("partitionId must be that of the delivered job"))
	}
	offset, err := readAckOffset(r.object["offset"])
	if offset == nil || err != nil {
		r.note(errors.New("offset must be that of the delivered job"))
	} else {
		holder.Job.Offset = *offset
	}

	holder.Key, err = parseIdempotencyKey(r.text("idempotencyKey", ""))
	r.note(err)
	return holder
}

func (r *fieldReader) stepName() string {
	name := r.text("name", "")
	r.note(stepinfo.CheckName("name", name))
	return name
}

// stepValue returns nothing for null.
func (r *fieldReader) stepValue() []byte {
	value, err := readJobValue("value", r.object["value"])
	r.note(err)
	return []byte(value)
}

func (r *fieldReader) stepRequest() step.Request {
	request := step.Request{Name: r.stepName(), Kind: stepinfo.Kind(r.text("kind", "")), Value: r.stepValue()}
	request.Duration = r.milliseconds("durationMs", 0)
	request.Timeout = r.milliseconds("timeoutMs", stepinfo.MaxWait)
	request.Detached = r.flag("detach")

	var unused []string
	switch request.Kind {
	case stepinfo.KindStep, stepinfo.KindError:
		unused = []string{"timeoutMs", "detach"}
	case stepinfo.KindSleep, stepinfo.KindSignal:
		unused = []string{"value", "durationMs", "detach"}
	case stepinfo.KindRun:
		unused = []string{"value", "durationMs", "timeoutMs"}
	default:
		r.note(errors.New("kind must be step, error, sleep, signal or run"))
	}
	for _, field := range unused {
		if !isAbsent(r.object[field]) {
			r.note(fmt.Errorf("%s does not apply to the kind %s; leave it out", field, request.Kind))
		}
	}
	return request
}

// milliseconds reads a duration of up to 90 days.
func (r *fieldReader) milliseconds(field string, otherwise time.Duration) time.Duration {
	count, err := r.number(field, otherwise.Milliseconds(), 0, stepinfo.MaxWait.Milliseconds())
	if err != nil {
		r.note(fmt.Errorf("%w (90 days)", err))
	}
	return time.Duration(count) * time.Millisecond
}
