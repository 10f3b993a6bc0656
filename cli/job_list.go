package cli

import (
	"context"
	"io"
	"maps"
	"slices"
	"strings"

	"waggle/cli/internal/show"
	"waggle/client"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/lib/readable"
	"waggle/internal/lib/spelling"
)

const (
	// maxListedJobs is the highest --limit, and jobPageRows the most that one request returns.
	maxListedJobs, jobPageRows = 100_000, 1000
	// shownJobRunes is the width of a list's columns of tags and arguments.
	shownJobRunes = 60
)

// jobListCmd lists and searches the jobs of tasks.
type jobListCmd struct {
	Remote
	Filter jobFilter `embed:""`

	Limit   int    `env:"-" default:"100" help:"Maximum number of jobs to list, up to 100000."`
	After   string `env:"-" help:"Continue a list. The previous page prints the value."`
	Handles bool   `env:"-" help:"Add each job's handle, for job status, job send and job cancel."`
}

// Help implements kong.HelpProvider.
func (c *jobListCmd) Help() string {
	return `Delayed and suspended jobs come first, by due time. The others follow, newest first, while
their message or dead letter is kept.

    waggle job list --tag order=1234
    waggle job list --app shop --task resize --state failed --handles

A failing job has had a failed attempt, and will be tried again. A failed one has a dead letter.
--since refers to when a job was created or, with --state failed, to when it failed.
A filter reads the jobs one by one. --task, --state and --since make a search in many jobs faster.`
}

// Run implements the command.
func (c *jobListCmd) Run(ctx context.Context, s *Session) error {
	if c.Limit < 1 || c.Limit > maxListedJobs {
		return usageError("--limit must be from 1 to %d; use --after to list more", maxListedJobs)
	}
	query, err := c.Filter.query()
	if err != nil {
		return err
	}
	query.After = c.After

	send := func(cl *client.Client) (client.Page[client.ListedJob], error) {
		page, err := c.list(ctx, cl, query)
		if err == nil {
			noteSearch(ctx, s, cl, query, len(page.Rows), page.Unreadable)
		}
		return page, withSettingsExitCode(named("list jobs", err))
	}
	return request(c, s, send, c.write)
}

// list joins pages until it has enough jobs, or the scan has ended.
func (c *jobListCmd) list(
	ctx context.Context, cl *client.Client, query client.JobQuery,
) (client.Page[client.ListedJob], error) {
	all := client.Page[client.ListedJob]{Rows: []client.ListedJob{}}
	for {
		query.Limit = min(c.Limit-len(all.Rows), jobPageRows)
		page, err := cl.ListJobs(ctx, query)
		if err != nil {
			return all, err
		}

		all.Rows = append(all.Rows, page.Rows...)
		all.Unreadable += page.Unreadable
		all.Truncated, all.NextAfter = page.Truncated, page.NextAfter
		if !page.Truncated || len(all.Rows) >= c.Limit {
			return all, nil
		}
		query.After = page.NextAfter
	}
}

func (c *jobListCmd) write(w io.Writer, page client.Page[client.ListedJob]) {
	if len(page.Rows) == 0 {
		c.writeNone(w)
		return
	}

	heading := []string{"CREATED", "TASK", "PRIORITY", "STATE", "UNTIL", "TAGS", "ARGUMENTS", "ERROR"}
	if c.Handles {
		heading = append(heading, "HANDLE")
	}
	pageTable(w, page, heading, func(job client.ListedJob) []string {
		task := show.OrDash(job.Task)
		if app, _ := taskinfo.AppOf(job.Queue); textOrEmpty(c.Filter.App) == "" {
			task = app + "." + task
		}

		row := []string{
			show.Time(job.CreatedAt), task, job.Priority, string(job.State), show.Time(job.DueAt),
			show.OrDash(spelling.Clip(tagsText(job.Tags), shownJobRunes)),
			spelling.Clip(argumentsText(&job.JobDetails), shownJobRunes),
			show.OrDash(show.ShortError(job.LastError)),
		}
		if c.Handles {
			row = append(row, job.Job)
		}
		return row
	})
}

func (c *jobListCmd) writeNone(w io.Writer) {
	ofApp := ""
	if app := textOrEmpty(c.Filter.App); app != "" {
		ofApp = " of app " + show.EscapeValue(app)
	}

	hint := "`waggle task list` has the names of apps and tasks"
	if client.JobState(textOrEmpty(c.Filter.State)) == client.JobsFailed {
		hint = "--state failing lists those that have failed and will be tried again"
	}
	printf(w, "no job%s matches; %s\n", ofApp, hint)
}

func tagsText(tags map[string]string) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(tags)) {
		pairs = append(pairs, name+"="+tags[name])
	}
	return strings.Join(pairs, ", ")
}

func argumentsText(details *client.JobDetails) string {
	if details.ArgumentsOmitted {
		return "(too large or unreadable)"
	}
	return readable.JSON(string(details.Arguments))
}
