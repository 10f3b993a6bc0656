package taskstats

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"waggle/client"
	"waggle/internal/domain/health"
	"waggle/pg"
)

// WithoutWorker returns the tasks of all tenants whose jobs wait for a worker that knows them: up to limit, those with
// the most jobs first, and whether there are more. A job in a shared partition is found after health.MaxWait, so that
// the jobs of groups that keep up are not read.
func (s *Service) WithoutWorker(ctx context.Context, limit int) (_ []health.TaskWithoutWorker, more bool, _ error) {
	queued := map[health.TaskWithoutWorker]int64{}
	err := s.surveyAll(pg.OneHistory(ctx), s.surveyFromAge(health.MaxWait), func(q *queueState) error {
		for name, task := range q.tasks {
			if task.hold(q.olderWorkers) == client.TaskNoWorker {
				queued[health.TaskWithoutWorker{Tenant: q.Tenant.String(), App: q.app(), Task: name}] += task.queued
			}
		}
		return nil
	})
	if err != nil {
		return nil, false, err
	}

	tasks := slices.Collect(maps.Keys(queued))
	for i, task := range tasks {
		tasks[i].Queued = queued[task]
	}
	slices.SortFunc(tasks, func(a, b health.TaskWithoutWorker) int { return cmp.Compare(b.Queued, a.Queued) })
	return tasks[:min(len(tasks), limit)], len(tasks) > limit, nil
}
