package api

import (
	"context"
	"time"

	"waggle/api/internal/web"
	"waggle/feature/job"
	"waggle/feature/step"
	"waggle/internal/domain/stepinfo"
)

var (
	jobMessageFields = fieldSet{Of: "a message to a job", Names: []string{"job", "topic", "value", "id"}}
	watchFields      = fieldSet{Of: "a watch of waits", Names: []string{"queue", "idempotencyKey", "names", "waitMs"}}
)

// sendToJob is POST /api/v1/tasks/send.
func (s *stepHandlers) sendToJob(ctx context.Context, x *web.Exchange, body []byte) (any, error) {
	r := jobMessageFields.readBodyFields(body)
	handle := r.text("job", "")
	message := step.Message{Topic: r.text("topic", ""), Value: r.stepValue(), ID: r.text("id", "")}
	r.note(stepinfo.CheckTopic("topic", message.Topic))
	if message.ID != "" {
		r.note(stepinfo.CheckName("id", message.ID))
	}
	if r.err != nil {
		return nil, job.Invalid("%v", r.err)
	}

	name, err := nameOfHandle(handle)
	if err != nil {
		return nil, job.Invalid("job: %v", err)
	}
	name.Tenant = x.Tenant

	duplicate, err := s.steps.SendMessage(ctx, name, message)
	return struct {
		Duplicate bool `json:"duplicate"`
	}{duplicate}, err
}

// watchWaits is POST /api/v1/tasks/waits.
func (s *stepHandlers) watchWaits(ctx context.Context, x *web.Exchange, body []byte) (any, error) {
	r := watchFields.readBodyFields(body)
	watch := step.Watch{Tenant: x.Tenant, Queue: r.name("queue"), Names: r.waitNames("names")}

	var err error
	watch.Key, err = parseIdempotencyKey(r.text("idempotencyKey", ""))
	r.note(err)
	waitMs, err := r.number("waitMs", 0, 0, stepinfo.MaxWatch.Milliseconds())
	if r.note(err); r.err != nil {
		return nil, job.Invalid("%v", r.err)
	}

	return s.steps.Watch(ctx, watch, job.Wait{For: time.Duration(waitMs) * time.Millisecond, Unless: x.Draining})
}
