package task

import (
	"context"

	"github.com/google/uuid"

	"waggle/feature/job"
	"waggle/feature/task/store"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

// Holder names a job that holds a unique value.
type Holder = store.Holder

// Find returns the unfinished job of a task that holds a unique value, or nil. Of a debounced value's jobs, it returns
// the newest. It needs the produce or inspect grant for a queue of the app, and sees only the jobs of such queues.
func (s *Service) Find(ctx context.Context, tenant uuid.UUID, app, task, value string) (*Holder, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()
	if err := checkUnique(value); err != nil {
		return nil, err
	}
	if err := requireAnyQueue(ctx, app); err != nil {
		return nil, err
	}

	held, err := store.Find(ctx, s.env.DB, tenant, digestOf(app, task, value))
	if err != nil {
		return nil, err
	}
	holders, err := s.unfinished(ctx, tenant, held)
	for i := range holders {
		if mayFind(ctx, holders[i].Queue) {
			return &holders[i], nil
		}
	}
	return nil, err
}

func checkUnique(value string) error {
	if value == "" || len(value) > taskinfo.MaxUniqueBytes {
		return job.Invalid("unique must have 1 to %d bytes", taskinfo.MaxUniqueBytes)
	}
	return nil
}

func requireAnyQueue(ctx context.Context, app string) error {
	var queue string
	for _, priority := range taskinfo.Priorities {
		if queue = taskinfo.Queue(app, priority); mayFind(ctx, queue) {
			return nil
		}
	}
	return grant.Require(ctx, grant.ToProduce(queue))
}

func mayFind(ctx context.Context, queue string) bool {
	grants := grant.From(ctx)
	return grants.Allows(grant.ToProduce(queue)) || grants.Allows(grant.ToInspect(queue))
}
