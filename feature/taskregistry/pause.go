package taskregistry

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/google/uuid"

	"waggle/feature/taskregistry/store"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/lib/spelling"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// SetPaused pauses or resumes a task in the app's queues that the request may manage. The names must be valid. The
// warnings, which are not nil, name the other queues, and a task that no worker has registered. Its errors include
// NoApp and pg.ErrNotFinalized.
func (s *Service) SetPaused(ctx context.Context, tenant uuid.UUID, app, task string, paused bool) ([]string, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()

	names, err := GrantedQueues(ctx, app, grant.ToManage)
	if err != nil {
		return nil, err
	}
	if err := s.env.DB.RequireStep(ctx, migration.TaskActivity); err != nil {
		return nil, err
	}
	queues, err := s.findQueues(ctx, tenant, names)
	if err != nil {
		return nil, err
	}
	if len(queues) == 0 {
		return nil, NoApp(app)
	}

	known := map[string]bool{}
	plan := func(queue store.Queue, stored store.Tasks) ([]store.Change, error) {
		for name, found := range stored {
			if found.IsRegistered || found.Paused && !paused {
				known[name] = true
			}
		}
		return s.planPause(queue.Name, stored, task, paused)
	}
	if err := s.change(ctx, s.env.DB, tenant, queues, plan); err != nil {
		return nil, err
	}
	return pauseWarnings(app, task, names, known), nil
}

func (s *Service) planPause(queue string, stored store.Tasks, task string, paused bool) ([]store.Change, error) {
	old := stored[task].Rule
	if old.Paused == paused {
		return nil, nil
	}

	changes := []store.Change{{Task: task, Old: old, New: store.Rule{Limits: old.Limits, Paused: paused}}}
	return changes, s.checkRules(queue, stored, changes)
}

func pauseWarnings(app, task string, managed []string, known map[string]bool) []string {
	found := warnings{}
	for _, priority := range taskinfo.Priorities {
		if queue := taskinfo.Queue(app, priority); !slices.Contains(managed, queue) {
			found.add("the task is unchanged in queue %s, because the credential lacks the grant manage:%[1]s", queue)
		}
	}

	if !known[task] {
		remedy := fmt.Sprintf("check the name with `waggle task list %s`", app)
		if near := spelling.NearMiss(task, slices.Sorted(maps.Keys(known))); near != "" {
			remedy = fmt.Sprintf("did you mean %s?", near)
		}
		found.add("no worker of app %s has registered the task %s; %s", app, task, remedy)
	}
	return found.list()
}
