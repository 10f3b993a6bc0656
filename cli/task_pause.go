package cli

import (
	"context"
	"io"

	"waggle/cli/internal/show"
	"waggle/client"
)

var taskKind = memberKind{
	noun: "task", form: "APP.TASK, such as shop.resize", list: "waggle task list",
	isIn: func(task *client.TaskStatus, name string) bool { return task.Task == name },
}

// taskTarget names one task on the command line.
type taskTarget struct {
	Remote
	Name string `arg:"" name:"app.task" help:"App and task, as in the list of tasks."`
	App  string `env:"-" help:"The app's part of the name, if dots make it ambiguous."`
}

type taskPauseCmd struct{ taskTarget }

// Run implements the command.
func (c *taskPauseCmd) Run(ctx context.Context, s *Session) error { return c.setPaused(ctx, s, true) }

type taskResumeCmd struct{ taskTarget }

// Run implements the command.
func (c *taskResumeCmd) Run(ctx context.Context, s *Session) error { return c.setPaused(ctx, s, false) }

// taskName is a resolved APP.TASK.
type taskName struct {
	App  string `json:"app"`
	Task string `json:"task"`
}

type taskPauseResult struct {
	taskName
	Paused   bool     `json:"paused"`
	Warnings []string `json:"warnings"`
}

func (c *taskTarget) setPaused(ctx context.Context, s *Session, paused bool) error {
	if err := c.dotted().check(); err != nil {
		return err
	}

	send := func(cl *client.Client) (taskPauseResult, error) {
		name, err := c.resolve(ctx, cl)
		if err != nil {
			return taskPauseResult{}, err
		}

		doing, change := "resume task", cl.Admin().ResumeTask
		if paused {
			doing, change = "pause task", cl.Admin().PauseTask
		}
		warnings, err := change(ctx, name.App, name.Task)
		return taskPauseResult{name, paused, orEmpty(warnings)}, named(doing, err)
	}
	return request(c, s, send, func(w io.Writer, got taskPauseResult) {
		printOptionWarnings(s.Stderr, got.Warnings)
		if paused {
			printf(w, "paused task %s of app %s; continue it with `waggle task resume %s`\n",
				got.Task, got.App, show.ShellWord(c.Name))
			return
		}
		printf(w, "resumed task %s of app %s\n", got.Task, got.App)
	})
}

func (c *taskTarget) dotted() dottedName { return dottedName{kind: taskKind, text: c.Name, app: c.App} }

func (c *taskTarget) resolve(ctx context.Context, cl *client.Client) (taskName, error) {
	name, err := c.dotted().resolve(ctx, cl)
	return taskName{App: name.app, Task: name.member}, err
}
