package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"waggle/cli/internal/show"
	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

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

// taskName is one way to split APP.TASK.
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
	candidates, err := c.candidates()
	if err != nil {
		return err
	}

	send := func(cl *client.Client) (taskPauseResult, error) {
		name, err := c.resolve(ctx, cl, candidates)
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

// candidates is splits, with a usage error if there is none.
func (c *taskTarget) candidates() ([]taskName, error) {
	names := c.splits()
	switch {
	case len(names) > 0:
		return names, nil
	case c.App != "":
		return nil, usageError("%q must be %q, a dot and a task", c.Name, c.App)
	default:
		return nil, usageError("%q must be APP.TASK, such as shop.resize; `waggle task list` has the names", c.Name)
	}
}

// splits returns the valid readings of the name. Both of its parts can have dots.
func (c *taskTarget) splits() (names []taskName) {
	for i, character := range c.Name {
		if character != '.' {
			continue
		}

		name := taskName{App: c.Name[:i], Task: c.Name[i+1:]}
		isValid := taskinfo.CheckName("app", name.App) == nil && taskinfo.CheckName("task", name.Task) == nil
		if isValid && (c.App == "" || c.App == name.App) {
			names = append(names, name)
		}
	}
	return names
}

// resolve picks the reading whose app exists. Of several, it picks the one whose app has the task.
func (c *taskTarget) resolve(ctx context.Context, cl *client.Client, candidates []taskName) (taskName, error) {
	if len(candidates) == 1 {
		return candidates[0], nil
	}

	var ofApps, ofTasks []taskName
	for _, name := range candidates {
		list, err := cl.Admin().Tasks(ctx, client.TaskQuery{App: name.App})
		if errors.Is(err, client.ErrNotFound) || errors.Is(err, client.ErrForbidden) {
			continue
		}
		if err != nil {
			return taskName{}, named("find app", err)
		}

		ofApps = append(ofApps, name)
		if slices.ContainsFunc(list.Tasks, func(task client.TaskStatus) bool { return task.Task == name.Task }) {
			ofTasks = append(ofTasks, name)
		}
	}

	switch {
	case len(ofApps) == 0:
		const format = "%q begins with no app that the credential may inspect; `waggle task list` has the names"
		return taskName{}, fmt.Errorf(format, c.Name)
	case len(ofApps) == 1:
		return ofApps[0], nil
	case len(ofTasks) == 1:
		return ofTasks[0], nil
	}

	var flags []string
	for _, name := range ofApps {
		flags = append(flags, "--app "+show.ShellWord(name.App))
	}
	return taskName{}, usageError("%q is ambiguous; add %s", c.Name, strings.Join(flags, " or "))
}
