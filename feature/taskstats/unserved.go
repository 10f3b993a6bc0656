package taskstats

import (
	"context"
	"time"

	"github.com/google/uuid"

	"waggle/feature/taskregistry"
	"waggle/feature/taskstats/store"
	"waggle/internal/domain/health"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

const (
	// A task that some worker has registered may belong to a set of workers that is scaled to zero beside a running
	// one. Its jobs therefore ask for workers during the first callFor of every callEvery that they wait.
	callFor, callEvery = 10 * time.Minute, time.Hour
)

// Unserved counts the jobs of a queue that more workers would not run, if some of them belong to an unknown task.
// Otherwise it returns 0. The count is a minimum, and includes jobs that are paused or wait for a retry.
//
// A task is unknown if a worker has been connected while its jobs waited, and no worker has registered it. Both refer
// to the last taskregistry.AbsentAfter. So an autoscaler starts a worker for a new task, may stop it if it does not
// know the task, and starts one again after that time, in case a deploy has added the task.
func (s *Service) Unserved(ctx context.Context, tenant uuid.UUID, queue string) (int64, error) {
	if !s.env.DB.HasStep(migration.TaskActivity) {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), readTimeout)
	defer cancel()

	queues, err := store.FindQueues(ctx, s.env.DB, tenant, []string{queue})
	if err != nil || len(queues) == 0 {
		return 0, err
	}
	registrations, err := store.ReadRegistrations(ctx, s.env.DB, queues[0], taskregistry.AbsentAfter, s.bounds.Bounds)
	if err != nil || registrations.SeenAt == nil || len(registrations.Tasks) == s.bounds.Tasks {
		return 0, err
	}

	found, err := s.survey(ctx, queues, health.MaxWait)
	if err != nil {
		return 0, err
	}
	return found[queues[0].ID].unserved(registrations), nil
}

func (q *queueState) unserved(registrations store.Registrations) int64 {
	if q.olderWorkers > 0 {
		return 0 // they receive every task
	}

	workerAt := *registrations.SeenAt
	for _, task := range q.tasks {
		if task.workers > 0 {
			workerAt = q.Now
		}
	}
	registered := map[string]bool{}
	for _, name := range registrations.Tasks {
		registered[name] = true
	}

	var unknown, held int64
	for name, task := range q.tasks {
		held += task.retrying
		isCalling := registered[name] && q.Now.Sub(task.queuedAt)%callEvery < callFor
		switch {
		case task.rule.Paused:
			held += task.queued
		case task.isUnknownAt(workerAt) && !isCalling:
			unknown += task.queued
		}
	}
	if unknown == 0 {
		return 0
	}
	return unknown + held
}

// isUnknownAt reports whether a worker that was connected at that time has left the task's jobs waiting, and no recent
// worker knows the task. An orphaned task needs a worker, which dead-letters its old jobs.
func (t *taskState) isUnknownAt(workerAt time.Time) bool {
	return !t.queuedAt.After(workerAt) && !t.hadWorker && t.running == 0 && !t.rule.Orphaned
}
