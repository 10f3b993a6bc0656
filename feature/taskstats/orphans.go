package taskstats

import (
	"context"
	"time"

	registrystore "waggle/feature/taskregistry/store"
	"waggle/pg"
)

// orphanAge is the age from which workers dead-letter a job whose task they do not know.
const orphanAge = 24 * time.Hour

// MarkOrphans is a batch of a leader job. A task is orphaned while it is not paused, has had no registered worker for
// taskregistry.AbsentAfter, and has an unfinished job that is a day old. Leased and delayed jobs count too, because a
// worker hands such a job back several times before it dead-letters it. While an older worker is connected, no task is
// orphaned: that worker may know it, and otherwise dead-letters the jobs itself. Suspended jobs do not count, and the
// day of a woken one begins with its wake.
func (s *Service) MarkOrphans(ctx context.Context, fenced *pg.Fenced) (rows int64, _ error) {
	ctx = pg.OneHistory(ctx)
	err := s.surveyAll(ctx, s.surveyFromAge(orphanAge), func(q *queueState) error {
		abandoned, differs := q.abandonedTasks()
		if !differs {
			return nil
		}

		queue := registrystore.Queue{ID: q.ID, Name: q.Name, Version: q.Version}
		changed, err := s.registry.SetOrphans(ctx, fenced, q.Tenant, queue, abandoned)
		rows += changed
		return err
	})
	return rows, err
}

// abandonedTasks returns those that should be orphaned, and whether others are.
func (q *queueState) abandonedTasks() (abandoned map[string]bool, differs bool) {
	abandoned = map[string]bool{}
	for name, task := range q.tasks {
		hasOldJob := !task.sentAt.IsZero() && q.Now.Sub(task.sentAt) >= orphanAge
		if hasOldJob && !task.hadWorker && q.olderWorkers == 0 && !task.rule.Paused {
			abandoned[name] = true
		}
		differs = differs || abandoned[name] != task.rule.Orphaned
	}
	return abandoned, differs
}
