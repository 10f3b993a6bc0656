package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"waggle/cli/internal/show"
	"waggle/client"
	"waggle/internal/domain/health"
	"waggle/internal/domain/taskinfo"
)

const (
	// maxCancelledJobs bounds the handles that a cancellation with filters keeps in memory.
	maxCancelledJobs = 1_000_000
	// cancelsAtOnce is how many of its requests run side by side. Those of one queue share commits.
	cancelsAtOnce = 64
)

var (
	errUnreadableJobs = errors.New("some jobs could not be read, and were not cancelled")
	errTimersLeft     = errors.New("cancel the timers that are left with `waggle timer cancel`")
)

// jobCancelCmd cancels one job, or all that match some filters.
type jobCancelCmd struct {
	Remote
	Confirmation
	Name   jobName   `embed:""`
	Filter jobFilter `embed:""`
	DryRun bool      `env:"-" help:"Count the jobs that the filters select, and cancel none."`
}

// Help implements kong.HelpProvider.
func (c *jobCancelCmd) Help() string {
	return `Name one job, or give the filters of job list to cancel all unfinished jobs that it would show.

    waggle job cancel "$HANDLE"
    waggle job cancel --app shop --tag customer=42 --dry-run

The children of a cancelled job are cancelled too, and its steps are undone. The command lists
the jobs first, so one that arrives afterwards is not cancelled. After an error, run it again.`
}

// Run implements the command.
func (c *jobCancelCmd) Run(ctx context.Context, s *Session) error {
	isNamed := c.Name != jobName{}
	switch {
	case isNamed && (c.Filter.isGiven() || c.DryRun):
		return usageError("name one job, or give filters such as --app and --tag; --dry-run needs the filters")
	case isNamed:
		return c.cancelNamed(ctx, s)
	case !c.Filter.isGiven():
		return usageError("give a job handle, --queue with the job's --id, or filters such as --app and --tag")
	case slices.ContainsFunc(c.Filter.texts(), isBlankFilter):
		return usageError("a filter must not be empty or only white space")
	}
	return c.cancelMatches(ctx, s)
}

var cancelOutcomes = map[client.JobState]string{
	client.JobCancelled: "the job will not be delivered",
	client.JobCancelling: "a running handler is told at its next lease renewal, and may still complete the job; " +
		"otherwise the job ends when its undos have run",
	client.JobSettled: "the job had already ended",
}

func (c *jobCancelCmd) cancelNamed(ctx context.Context, s *Session) error {
	type result struct {
		State client.JobState `json:"state"`
	}
	send := func(cl *client.Client) (result, error) {
		job, err := c.Name.resolve(cl)
		if err != nil {
			return result{}, err
		}
		state, err := job.Cancel(ctx)
		return result{state}, withSettingsExitCode(named("cancel job", err))
	}
	return request(c, s, send, func(w io.Writer, r result) {
		printf(w, "%s: %s\n", r.State, cancelOutcomes[r.State])
	})
}

// cancelCounts is the result of a cancellation with filters.
type cancelCounts struct {
	DryRun bool `json:"dryRun"`
	// Matched counts the unfinished jobs that were listed, and the other fields the responses to their cancellation.
	Matched    int `json:"matched"`
	Cancelled  int `json:"cancelled"`
	Cancelling int `json:"cancelling"`
	Settled    int `json:"settled"`
	// Timers counts the ticks and explicit timers, which no handle names until they have fired.
	Timers int `json:"timers,omitempty"`
}

func (c *jobCancelCmd) cancelMatches(ctx context.Context, s *Session) error {
	query, err := c.Filter.query()
	if err != nil {
		return err
	}

	var found unfinishedJobs
	counts := cancelCounts{DryRun: c.DryRun}
	send := func(cl *client.Client) (cancelCounts, error) {
		if err := found.list(ctx, cl, query); err != nil {
			return counts, withSettingsExitCode(named("list jobs", err))
		}
		counts.Matched = len(found.jobs)
		noteSearch(ctx, s, cl, query, counts.Matched, found.unreadable)
		if c.DryRun {
			return counts, nil
		}

		losses := func(context.Context) ([]string, error) { return found.describe(), nil }
		if err := c.confirm(ctx, s, "Cancel "+health.Counted(counts.Matched, "job"), losses); err != nil {
			return counts, err
		}
		err := counts.cancel(ctx, cl, found.jobs)
		return counts, err
	}
	write := func(w io.Writer, counts cancelCounts) { counts.write(w, found.describe()) }

	err = request(c, s, send, write)
	switch {
	case err != nil || c.DryRun:
		return err
	case found.unreadable > 0:
		return Fail(ExitWarning, errUnreadableJobs)
	case counts.Timers > 0:
		return Fail(ExitWarning, errTimersLeft)
	}
	return nil
}

// cancel stops at the first error, which says how far it got.
func (c *cancelCounts) cancel(ctx context.Context, cl *client.Client, jobs []listedJob) error {
	var mu sync.Mutex // guards states
	states := map[client.JobState]int{}

	cancels, running := errgroup.WithContext(ctx)
	cancels.SetLimit(cancelsAtOnce)
	for _, job := range jobs {
		if running.Err() != nil {
			break
		}
		cancels.Go(func() error {
			state, err := cancelListed(running, cl, job)
			mu.Lock()
			defer mu.Unlock()
			states[state]++
			return err
		})
	}
	err := cancels.Wait()
	if err == nil {
		err = ctx.Err()
	}

	c.Cancelled = states[client.JobCancelled]
	c.Cancelling = states[client.JobCancelling]
	c.Settled = states[client.JobSettled]
	c.Timers = states[client.JobDelayed]
	progress := fmt.Sprintf("stopped after cancelling at least %d of %d jobs", c.Cancelled+c.Cancelling, c.Matched)
	return named(progress, err)
}

// cancelListed takes a job that its handle does not find for one that has ended, unless it was delayed.
func cancelListed(ctx context.Context, cl *client.Client, job listedJob) (client.JobState, error) {
	handle, err := cl.Job(job.handle)
	if err != nil {
		return "", err
	}

	state, err := cl.CancelJob(ctx, handle.Ref())
	switch {
	case !errors.Is(err, client.ErrNotFound):
		return state, err
	case job.isDelayed:
		return client.JobDelayed, nil
	default:
		return client.JobSettled, nil
	}
}

func (c *cancelCounts) write(w io.Writer, byTask []string) {
	if c.DryRun {
		printf(w, "would cancel %s\n", health.Counted(c.Matched, "job"))
		for _, line := range byTask {
			printf(w, "  %s\n", line)
		}
		return
	}

	printf(w, "cancelled %s\n", health.Counted(c.Cancelled+c.Cancelling, "job"))
	if c.Cancelling > 0 {
		printf(w, "  %d of them will end after a running handler or undos; a handler may still complete its job\n",
			c.Cancelling)
	}
	if c.Settled > 0 {
		printf(w, "  %d more had ended meanwhile\n", c.Settled)
	}
	if c.Timers > 0 {
		printf(w, "  %d more are timers or ticks that have not fired, and were not cancelled\n", c.Timers)
	}
}

type listedJob struct {
	handle    string
	isDelayed bool
}

// unfinishedJobs is what a search has found.
type unfinishedJobs struct {
	// jobs has each one once.
	jobs []listedJob
	// byTask counts them by app and task.
	byTask map[string]int
	// unreadable counts the jobs that could not be compared with the filters.
	unreadable int
}

// list reads all pages. A job that is woken meanwhile can be on two of them.
func (u *unfinishedJobs) list(ctx context.Context, cl *client.Client, query client.JobQuery) error {
	u.byTask = map[string]int{}
	seen := map[string]bool{}

	query.Limit = jobPageRows
	for {
		page, err := cl.ListJobs(ctx, query)
		if err != nil {
			return err
		}
		u.unreadable += page.Unreadable

		for i := range page.Rows {
			job := &page.Rows[i]
			if job.State.Final() || seen[job.ID] {
				continue
			}
			seen[job.ID] = true
			app, _ := taskinfo.AppOf(job.Queue)
			u.byTask[app+"."+job.Task]++
			u.jobs = append(u.jobs, listedJob{handle: job.Job, isDelayed: job.State == client.JobDelayed})
		}

		if len(u.jobs) > maxCancelledJobs {
			return fmt.Errorf("more than %d match; narrow the filters, for example with --since", maxCancelledJobs)
		}
		if !page.Truncated {
			return nil
		}
		query.After = page.NextAfter
	}
}

// describe returns a line for each task.
func (u *unfinishedJobs) describe() (lines []string) {
	for _, task := range slices.Sorted(maps.Keys(u.byTask)) {
		lines = append(lines, health.Counted(u.byTask[task], "unfinished job")+" of task "+show.EscapeValue(task))
	}
	return lines
}
