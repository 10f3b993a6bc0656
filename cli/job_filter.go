package cli

import (
	"context"
	"slices"
	"strings"

	"waggle/api/frontend/exists"
	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

// jobFilter holds the flags that select jobs of tasks. The pointers tell an empty value from an absent flag.
type jobFilter struct {
	App      *string  `env:"-" help:"Select only jobs of this app."`
	Task     *string  `env:"-" help:"Select only jobs of this task."`
	State    *string  `env:"-" help:"Select by state: queued, running, failing, failed, or one of job status."`
	Tag      []string `env:"-" sep:"none" placeholder:"NAME=VALUE" help:"Select only jobs with this tag. Repeatable."`
	Contains *string  `env:"-" placeholder:"TEXT" help:"Select only jobs with this text in their arguments."`
	Since    *string  `env:"-" help:"Select only jobs since a date such as 2031-04-05, or an age such as 2h."`
}

func (f *jobFilter) texts() []*string { return []*string{f.App, f.Task, f.State, f.Contains, f.Since} }

func (f *jobFilter) isGiven() bool {
	return len(f.Tag) > 0 || slices.ContainsFunc(f.texts(), func(text *string) bool { return text != nil })
}

func textOrEmpty(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

// query takes an empty flag for an absent one.
func (f *jobFilter) query() (client.JobQuery, error) {
	query := client.JobQuery{
		App: textOrEmpty(f.App), Task: textOrEmpty(f.Task), State: client.JobState(textOrEmpty(f.State)),
		Contains: textOrEmpty(f.Contains), Tags: map[string]string{},
	}

	for _, tag := range f.Tag {
		name, value, hasValue := strings.Cut(tag, "=")
		if !hasValue {
			return query, usageError("--tag %q: must have the form NAME=VALUE, such as order=1234", tag)
		}
		if err := taskinfo.CheckTag(name, value); err != nil {
			return query, usageError("--%w", err)
		}
		if earlier, found := query.Tags[name]; found && earlier != value {
			return query, usageError("--tag %q has two values, and a job must match both: list each on its own", name)
		}
		query.Tags[name] = value
	}
	if textOrEmpty(f.Since) == "" {
		return query, nil
	}

	since, err := parsePosition("--since", *f.Since)
	if err != nil || since.end {
		const format = "--since %q: must be a date such as 2031-04-05 or 2031-04-05T06:07:08Z, or an age such as 2h"
		return query, usageError(format, *f.Since)
	}
	query.Since = since.localTime()
	return query, nil
}

// noteSearch warns of the jobs that a search could not read, and of a misspelled name if it has found none.
func noteSearch(ctx context.Context, s *Session, cl *client.Client, query client.JobQuery, found, unreadable int) {
	if unreadable > 0 {
		printf(s.Stderr, "waggle: warning: %d jobs could not be compared with the filters; "+
			"check the brokers' encryption keys and object store\n", unreadable)
	}
	if found == 0 {
		noteMissing(s, exists.Task(ctx, cl, query.App, query.Task))
	}
}
