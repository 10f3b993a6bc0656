package cli

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/google/uuid"

	"waggle/client"
)

type taskUnlimitCmd struct{ taskTarget }

// Help implements kong.HelpProvider.
func (c *taskUnlimitCmd) Help() string {
	return `Use it for a task whose code is gone, and before a rollback. A worker that starts states its limits again.`
}

type taskUnlimitResult struct {
	taskName
	// Removed is null if the task had no limit.
	Removed *client.TaskRule `json:"removed"`
}

// Run implements the command.
func (c *taskUnlimitCmd) Run(ctx context.Context, s *Session) error {
	candidates, err := c.candidates()
	if err != nil {
		return err
	}

	send := func(cl *client.Client) (taskUnlimitResult, error) {
		name, err := c.resolve(ctx, cl, candidates)
		if err != nil {
			return taskUnlimitResult{}, err
		}
		removed, err := removeTaskLimit(ctx, cl, name)
		return taskUnlimitResult{name, removed}, named("remove limit", err)
	}
	return request(c, s, send, func(w io.Writer, got taskUnlimitResult) {
		if got.Removed == nil {
			printf(w, "task %s of app %s has no limit\n", got.Task, got.App)
			return
		}
		printf(w, "removed the %s from task %s of app %s\n", describeTaskLimit(got.Removed), got.Task, got.App)
	})
}

// removeTaskLimit registers a worker that knows the task without a limit, and stops it at once.
func removeTaskLimit(ctx context.Context, cl *client.Client, name taskName) (*client.TaskRule, error) {
	list, err := cl.Admin().Tasks(ctx, client.TaskQuery{App: name.App})
	index := slices.IndexFunc(list.Tasks, func(task client.TaskStatus) bool { return task.Task == name.Task })
	if err != nil || index < 0 || list.Tasks[index].Limit == nil {
		return nil, err
	}

	registration := client.TaskRegistration{App: name.App, Worker: uuid.NewString()}
	registration.Tasks = []client.RegisteredTask{{Name: name.Task}}
	result, err := cl.RegisterTasks(ctx, registration)
	if err != nil {
		return nil, err
	}

	registration.Stopped = true
	_, _ = cl.RegisterTasks(ctx, registration) // otherwise the worker expires within a minute
	if len(result.Warnings) > 0 {
		return nil, errors.New(strings.Join(result.Warnings, "; "))
	}
	return list.Tasks[index].Limit, nil
}
