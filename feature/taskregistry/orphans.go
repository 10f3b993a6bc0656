package taskregistry

import (
	"context"
	"maps"
	"slices"

	"github.com/google/uuid"

	"waggle/feature/taskregistry/store"
	"waggle/pg"
)

// SetOrphans makes the named tasks of a queue orphaned, unless they are paused, and all others not. It returns the
// number of changes. A worker that registers at the same moment ends the state with its next renewal.
func (s *Service) SetOrphans(
	ctx context.Context, fenced *pg.Fenced, tenant uuid.UUID, queue store.Queue, abandoned map[string]bool,
) (int64, error) {
	var changes []store.Change
	plan := func(_ store.Queue, stored store.Tasks) ([]store.Change, error) {
		changes = s.planOrphans(stored, abandoned)
		return changes, nil
	}
	if err := s.change(ctx, fenced, tenant, []store.Queue{queue}, plan); err != nil {
		return 0, err
	}
	return int64(len(changes)), nil
}

func (s *Service) planOrphans(stored store.Tasks, abandoned map[string]bool) []store.Change {
	var changes []store.Change
	set := func(name string, orphaned bool) {
		change := store.Change{Task: name, Old: stored[name].Rule, New: stored[name].Rule}
		change.New.Orphaned = orphaned
		changes = append(changes, change)
	}

	orphans := 0
	for name, task := range stored {
		if task.Orphaned && abandoned[name] {
			orphans++
		} else if task.Orphaned {
			set(name, false)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(abandoned)) {
		if task := stored[name]; !task.Orphaned && !task.Paused && orphans < s.bounds.orphans {
			set(name, true)
			orphans++
		}
	}
	return changes
}
