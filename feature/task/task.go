// Package task is the broker's part of named tasks: it declares an app's queues and schedules, and admits unique jobs.
// Package taskregistry has the limits and pauses of tasks, and package taskstats their figures.
//
// # Unique jobs
//
// A row names the job that holds a value. Nothing frees the value: the next submit asks whether that job has ended,
// which only a seek or a replay undoes. It then replaces the row in the transaction of its push, on condition that the
// row still names that job. Of concurrent submits, one wins, and the others start again.
//
// A debounced job is a timer. A submit replaces its content and time under the timer's lock, while it is not due. Once
// it is, the submit adds a successor, and the row names both.
//
// The lock order is partition, unique value, timer.
package task

import (
	"context"
	"time"

	"github.com/google/uuid"

	"waggle/feature"
	"waggle/feature/cron"
	"waggle/feature/job"
	"waggle/feature/task/store"
	"waggle/feature/taskregistry"
	"waggle/feature/taskstats"
	"waggle/feature/timer"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

const requestTimeout = 25 * time.Second

// Service is one broker's access to tasks. It is safe for concurrent use, and checks the grants in each context.
type Service struct {
	// Registry has the workers, limits and pauses of tasks.
	Registry *taskregistry.Service
	// Stats reports on them.
	Stats *taskstats.Service

	env       feature.Env
	jobs      *job.Service
	timers    *timer.Service
	schedules *cron.Service
}

// New returns a service.
func New(env feature.Env, jobs *job.Service, timers *timer.Service, schedules *cron.Service) *Service {
	registry := taskregistry.New(env)
	return &Service{
		Registry: registry, Stats: taskstats.New(env, registry),
		env: env, jobs: jobs, timers: timers, schedules: schedules,
	}
}

// Caller is the sender of a request.
type Caller struct {
	// Tenant owns the queues.
	Tenant uuid.UUID
	// Subject is empty without a credential that has one.
	Subject string
}

// Cancel is job.Service.Cancel, which it also allows to the producer of a task's job.
func (s *Service) Cancel(ctx context.Context, subject string, name job.Name) (jobinfo.State, error) {
	if manages(ctx, name.Queue) {
		return s.jobs.Cancel(ctx, name)
	}
	if err := grant.Require(ctx, grant.ToProduce(name.Queue)); err != nil {
		return "", err
	}
	return s.jobs.CancelOwn(grant.With(ctx, grant.All()), name, subject) // it reads the message to find its sender
}

// Expire is a batch of the leader job that deletes the values of jobs that have long ended.
func (s *Service) Expire(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, err error) {
	return store.Expire(ctx, fenced)
}

func manages(ctx context.Context, queue string) bool {
	return grant.From(ctx).Allows(grant.ToManage(queue))
}
