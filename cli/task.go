package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"waggle/api/frontend/limittext"
	"waggle/cli/internal/show"
	"waggle/client"
	"waggle/internal/domain/health"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/lib/readable"
)

// taskCmd groups the commands about tasks.
type taskCmd struct {
	List    taskListCmd    `cmd:"" help:"List tasks with their backlogs, outcomes, durations and workers."`
	Pause   taskPauseCmd   `cmd:"" help:"Stop delivering the jobs of one task. Running jobs continue."`
	Resume  taskResumeCmd  `cmd:"" help:"Deliver the jobs of a paused task again."`
	Unlimit taskUnlimitCmd `cmd:"" help:"Remove the limits that a worker has stated for a task."`
}

type taskListCmd struct {
	Remote
	App   string `arg:"" optional:"" help:"List only the tasks of this app."`
	Since string `env:"-" default:"1h" help:"Count outcomes and durations within an age of up to 7d, or since a date."`
}

// Help implements kong.HelpProvider.
func (c *taskListCmd) Help() string {
	return `QUEUED counts the jobs that are due and do not run. A + marks a minimum: shared partitions have more ` +
		`unread jobs. SUSPENDED appears while jobs sleep, or wait for a signal or a child. It stops at 100000 jobs ` +
		`of a queue, with a +. FAILED counts dead-lettered and dropped jobs. MEDIAN and P95 are estimates.`
}

// Run implements the command.
func (c *taskListCmd) Run(ctx context.Context, s *Session) error {
	if err := taskinfo.CheckName("APP", c.App); c.App != "" && err != nil {
		return usageError("%v", err)
	}
	since, err := parsePosition("--since", c.Since)
	if err != nil || since.end || since.beginning {
		return usageError("--since %q: must be an age such as 2h or 7d, or a date such as 2031-04-05", c.Since)
	}
	query := client.TaskQuery{App: c.App, Since: since.localTime()}

	send := func(cl *client.Client) (client.TaskList, error) {
		warnOfOldCounts(ctx, cl, s)
		list, err := cl.Admin().Tasks(ctx, query)
		return list, named("list tasks", err)
	}
	return request(c, s, send, c.write)
}

// warnOfOldCounts has the brokers store their counts of jobs, and gives the age of those if any broker does not.
func warnOfOldCounts(ctx context.Context, cl *client.Client, s *Session) {
	report, err := cl.Admin().Freshness(ctx, true)
	switch {
	case errors.Is(err, client.ErrUnavailable), errors.Is(err, client.ErrUnauthorized): // the list reports these
	case err != nil:
		printf(s.Stderr, "waggle: outcomes and durations are up to --metrics-flush old, by default a minute\n")
	case !report.Collected:
		printf(s.Stderr, "waggle: outcomes and durations are up to %s old, because a broker has not stored its own\n",
			readable.Duration(time.Duration(report.MetricsSeconds)*time.Second))
	}
}

func (c *taskListCmd) write(w io.Writer, list client.TaskList) {
	if len(list.Tasks) == 0 {
		printf(w, "no task has a worker, a limit, a pause or recent jobs\n")
		return
	}

	rows := [][]string{
		{"TASK", "QUEUED", "RUNNING", "SUSPENDED", "COMPLETED", "FAILED", "MEDIAN", "P95", "WORKERS", "NOTES"},
	}
	for i := range list.Tasks {
		task := &list.Tasks[i]
		rows = append(rows, []string{
			task.App + "." + task.Task, countOrMore(task.Queued, task.QueuedIsMinimum), number(task.Running),
			countOrMore(task.Suspended, task.SuspendedIsMinimum), number(task.Completed), number(task.Failed),
			estimate(task.MedianMs, task.Timed), estimate(task.P95Ms, task.Timed),
			strconv.Itoa(task.Workers + task.OlderWorkers), show.OrDash(strings.Join(taskNotes(task), "; ")),
		})
	}
	if !slices.ContainsFunc(list.Tasks, func(task client.TaskStatus) bool { return task.Suspended > 0 }) {
		rows = withoutColumn(rows, "SUSPENDED")
	}
	table(w, rows)

	printf(w, "outcomes and durations since %s\n", show.Time(list.Since))
	switch {
	case list.Truncated && c.App == "":
		printf(w, "more tasks follow; list one app with `waggle task list APP`\n")
	case list.Truncated:
		printf(w, "these are the first %d tasks of the app\n", len(list.Tasks))
	}
}

// countOrMore marks a count that is a minimum.
func countOrMore(count int64, isMinimum bool) string {
	if isMinimum {
		return number(count) + "+"
	}
	return number(count)
}

// withoutColumn removes a column from a table, whose first row is the heading.
func withoutColumn(rows [][]string, heading string) [][]string {
	at := slices.Index(rows[0], heading)
	for i, row := range rows {
		rows[i] = slices.Delete(row, at, at+1)
	}
	return rows
}

// estimate rounds a duration, because its last digits mean nothing.
func estimate(millis float64, samples int64) string {
	duration := time.Duration(millis * float64(time.Millisecond))
	switch {
	case samples == 0:
		return "-"
	case duration < time.Millisecond:
		return "<1ms"
	case duration < time.Second:
		return duration.Round(time.Millisecond).String()
	case duration < time.Minute:
		return duration.Round(100 * time.Millisecond).String()
	}
	return duration.Round(time.Second).String()
}

func taskNotes(task *client.TaskStatus) (notes []string) {
	if task.PartlyPaused {
		notes = append(notes, "paused in some queues")
	} else if task.Paused {
		notes = append(notes, "paused")
	}
	if task.Held == client.TaskNoWorker {
		notes = append(notes, "no worker")
	}
	for _, limit := range task.Limits {
		notes = append(notes, "limit "+limittext.Declared(limit))
	}
	if task.HeldBy != nil {
		notes = append(notes, "held by "+limittext.Holder(task.HeldBy))
	}
	if task.Failing > 0 {
		attempts := health.Counted(task.MostFailures, "failed attempt")
		notes = append(notes, fmt.Sprintf("%d failing, with up to %s", task.Failing, attempts))
	}
	if task.Retrying > 0 {
		notes = append(notes, fmt.Sprintf("%d retrying or snoozed", task.Retrying))
	}
	if task.OlderWorkers > 0 {
		notes = append(notes, fmt.Sprintf("older workers: %d", task.OlderWorkers))
	}
	return notes
}
