package cli

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/google/uuid"

	"waggle/api/frontend/limittext"
	"waggle/client"
)

type taskUnlimitCmd struct{ taskTarget }

// Help implements kong.HelpProvider.
func (c *taskUnlimitCmd) Help() string {
	return `Use it for a task whose code is gone, and before a rollback. Other tasks keep a named limit, and its ` +
		`overrides stay. A worker that starts states its limits again.`
}

type taskUnlimitResult struct {
	taskName
	// Removed is the first of RemovedLimits, or null.
	Removed       *client.TaskRule   `json:"removed"`
	RemovedLimits []client.TaskLimit `json:"removedLimits"`
}

// Run implements the command.
func (c *taskUnlimitCmd) Run(ctx context.Context, s *Session) error {
	if err := c.dotted().check(); err != nil {
		return err
	}

	send := func(cl *client.Client) (taskUnlimitResult, error) {
		name, err := c.resolve(ctx, cl)
		if err != nil {
			return taskUnlimitResult{}, err
		}
		before, err := removeTaskLimits(ctx, cl, name)
		return taskUnlimitResult{name, before.Limit, orEmpty(before.Limits)}, named("remove limit", err)
	}
	return request(c, s, send, func(w io.Writer, got taskUnlimitResult) {
		if got.Removed == nil {
			printf(w, "task %s of app %s has no limit\n", got.Task, got.App)
		}
		for _, limit := range got.RemovedLimits {
			printf(w, "removed the limit %s from task %s of app %s\n", limittext.Declared(limit), got.Task, got.App)
		}
	})
}

// removeTaskLimits registers a worker that knows the task without a limit, and stops it at once. It returns the
// task as it was.
func removeTaskLimits(ctx context.Context, cl *client.Client, name taskName) (before client.TaskStatus, _ error) {
	list, err := cl.Admin().Tasks(ctx, client.TaskQuery{App: name.App})
	index := slices.IndexFunc(list.Tasks, func(task client.TaskStatus) bool { return task.Task == name.Task })
	if err != nil || index < 0 || list.Tasks[index].Limit == nil {
		return before, err
	}

	registration := client.TaskRegistration{App: name.App, Worker: uuid.NewString()}
	registration.Tasks = []client.RegisteredTask{{Name: name.Task}}
	result, err := cl.RegisterTasks(ctx, registration)
	if err != nil {
		return before, err
	}

	registration.Stopped = true
	_, _ = cl.RegisterTasks(ctx, registration) // otherwise the worker expires within a minute
	if len(result.Warnings) > 0 {
		return before, errors.New(strings.Join(result.Warnings, "; "))
	}
	return list.Tasks[index], nil
}
