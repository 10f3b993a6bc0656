package queuecopy

import (
	"context"
	"fmt"

	"waggle/cli/internal/declared"
	"waggle/internal/domain/taskinfo"
)

// copyTaskRules keeps the jobs of an app's group to the pauses and overrides that they have at the source.
func (g *groupCopy) copyTaskRules(ctx context.Context) error {
	app, isOfApp := taskinfo.AppOf(g.queue.Name)
	if !isOfApp || g.group.Name != taskinfo.Group {
		return nil
	}

	paused, err := declared.PausedTasks(ctx, g.queue.From, app)
	if err != nil {
		return fmt.Errorf("source: %w", err)
	}
	for _, task := range paused {
		if _, err := g.queue.To.Admin().PauseTask(ctx, app, task); err != nil {
			return fmt.Errorf("pause the task %q at the target: %w", task, err)
		}
	}
	return g.queue.copyOverrides(ctx, app)
}
