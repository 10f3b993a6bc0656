package api

import (
	"context"
	"errors"
	"fmt"

	"waggle/api/internal/web"
	"waggle/feature"
	"waggle/feature/job"
	"waggle/feature/taskregistry"
	"waggle/internal/domain/tally"
	"waggle/internal/domain/taskinfo"
)

const (
	maxWorkerID = 64
	// maxRegistration holds the most tasks with the longest names, even if every character is escaped.
	maxRegistration = 2 << 20
)

var (
	registrationFields   = fieldSet{Of: "a registration", Names: []string{"app", "worker", "tasks", "renew", "stopped"}}
	registeredTaskFields = fieldSet{Of: "a task", Names: []string{"name", "limit", "limits"}}
	taskPauseFields      = fieldSet{Of: "a pause", Names: []string{"app", "task", "paused"}}
)

// registerWorker is POST /api/v1/tasks/register.
func (s *taskHandlers) registerWorker(ctx context.Context, x *web.Exchange, body []byte) (any, error) {
	if len(body) > maxRegistration {
		return nil, feature.TooLarge("the registration", maxRegistration)
	}
	registration, err := readRegistration(body)
	if err != nil {
		return nil, job.Invalid("%v", err)
	}

	var declared taskinfo.Set
	if digests := x.R.URL.Query().Get("scheduleDigests"); digests != "" {
		declared, err = taskinfo.ParseSet(digests)
		if err != nil {
			return nil, job.Invalid("scheduleDigests %v", err)
		}
	}

	registration.Tenant = x.Tenant
	registration.Sender = tally.Sender(tally.WithSender(ctx, x.R, x.ProducerSub))
	registered, err := s.tasks.Register(ctx, registration, declared)
	return struct {
		Routed   bool     `json:"routed"`
		Warnings []string `json:"warnings"`
		RenewMs  int64    `json:"renewMs"`
	}{registered.Routed, registered.Warnings, taskregistry.RenewEvery.Milliseconds()}, err
}

func readRegistration(body []byte) (taskregistry.Registration, error) {
	r := registrationFields.readBodyFields(body)
	registration := taskregistry.Registration{
		App: r.taskName("app"), Worker: r.name("worker"), Renew: r.flag("renew"), Stopped: r.flag("stopped"),
		Tasks: map[string]taskinfo.Limits{},
	}
	if len(registration.Worker) > maxWorkerID {
		r.note(fmt.Errorf("worker must have at most %d bytes", maxWorkerID))
	}

	for i, raw := range r.list("tasks", taskinfo.MaxTasks, "a worker registers at most 1,000") {
		fields := registeredTaskFields.readFields(raw)
		name := fields.taskName("name")
		if _, isRepeated := registration.Tasks[name]; isRepeated {
			fields.note(fmt.Errorf("name %s is repeated; name each task once", name))
		}
		registration.Tasks[name] = fields.taskLimits()
		if fields.err != nil {
			r.note(fmt.Errorf("tasks[%d]: %w", i, fields.err))
			break
		}
	}
	return registration, r.err
}

// taskName reads the required name of an app or a task.
func (r *fieldReader) taskName(field string) string {
	name := r.text(field, "")
	r.note(taskinfo.CheckName(field, name))
	return name
}

// pauseTask is POST /api/v1/tasks/pause.
func (s *taskHandlers) pauseTask(ctx context.Context, x *web.Exchange, body []byte) (any, error) {
	r := taskPauseFields.readBodyFields(body)
	app, task, paused := r.taskName("app"), r.taskName("task"), r.flag("paused")
	if isAbsent(r.object["paused"]) {
		r.note(errors.New("paused is required; send true or false"))
	}
	if r.err != nil {
		return nil, job.Invalid("%v", r.err)
	}

	warnings, err := s.tasks.Registry.SetPaused(ctx, x.Tenant, app, task, paused)
	return struct {
		Paused   bool     `json:"paused"`
		Warnings []string `json:"warnings"`
	}{paused, warnings}, err
}
