package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"waggle/api/frontend/exists"
	"waggle/api/frontend/taskhold"
	"waggle/cli/internal/show"
	"waggle/cli/internal/why"
	"waggle/client"
	"waggle/internal/domain/timeline"
)

// shownFailures is how many failed jobs `flow show` lists.
const shownFailures = 20

// flowCmd groups the commands about flows.
type flowCmd struct {
	List   flowListCmd   `cmd:"" help:"List flows, newest first."`
	Show   flowShowCmd   `cmd:"" help:"Show the stages of a flow, with their progress and failures."`
	Cancel flowCancelCmd `cmd:"" help:"Cancel the running jobs of a flow, and keep its later stages from starting."`
}

type flowListCmd struct {
	Remote
	Queue string `env:"-" help:"List only flows with a job for this queue."`
	State string `env:"-" help:"Filter by state: running, completed, failed or cancelled."`
	Limit int    `env:"-" default:"100" help:"Maximum number of flows to list, up to 1000."`
	After string `env:"-" help:"Continue a list. The previous page prints the value."`
}

// Run implements the command.
func (c *flowListCmd) Run(ctx context.Context, s *Session) error {
	switch client.FlowState(c.State) {
	case "", client.FlowRunning, client.FlowCompleted, client.FlowFailed, client.FlowCancelled:
	default:
		return usageError("--state %q: must be running, completed, failed or cancelled", c.State)
	}
	if c.Limit < 1 || c.Limit > 1000 {
		return usageError("--limit must be from 1 to 1000; use --after to list more")
	}

	send := func(cl *client.Client) (client.Page[client.Flow], error) { return c.list(ctx, cl) }
	return request(c, s, send, func(w io.Writer, page client.Page[client.Flow]) {
		heading := []string{"ID", "NAME", "STATE", "STAGE", "JOBS", "CREATED", "ENDED"}
		pageTable(w, page, heading, func(f client.Flow) []string {
			return []string{
				f.ID, show.OrDash(f.Name), string(f.State), fmt.Sprintf("%d/%d", f.Stage+1, f.StageCount),
				strconv.Itoa(f.Jobs), show.Time(f.CreatedAt), show.Time(f.EndedAt),
			}
		})
	})
}

// list joins the short pages that a filter causes.
func (c *flowListCmd) list(ctx context.Context, cl *client.Client) (client.Page[client.Flow], error) {
	query := client.FlowQuery{Queue: c.Queue, State: client.FlowState(c.State), After: c.After}
	flows := []client.Flow{}
	for {
		query.Limit = c.Limit - len(flows)
		page, err := cl.Flows(ctx, query)
		if err != nil {
			return page, named("list flows", err)
		}

		flows = append(flows, page.Rows...)
		if !page.Truncated && len(flows) == 0 {
			return client.Page[client.Flow]{Rows: flows}, exists.Queue(ctx, cl, c.Queue)
		}
		if !page.Truncated || len(flows) >= c.Limit {
			page.Rows = flows
			return page, nil
		}
		query.After = page.NextAfter
	}
}

type flowShowCmd struct {
	Remote
	ID string `arg:"" help:"Flow ID."`
}

// shownFlow is a flow with its first failed jobs.
type shownFlow struct {
	*client.Flow
	Failures []client.FlowJob `json:"failures"`
	// Waits are those of the job in WaitingFor, if that is suspended.
	Waits []*client.JobStep `json:"waits,omitempty"`
	// unfinished is the table of the jobs that have not ended, without its heading.
	unfinished [][]string
}

// Run implements the command.
func (c *flowShowCmd) Run(ctx context.Context, s *Session) error {
	return request(c, s, func(cl *client.Client) (shownFlow, error) { return c.read(ctx, cl) }, writeFlow)
}

func (c *flowShowCmd) read(ctx context.Context, cl *client.Client) (shownFlow, error) {
	flow, err := cl.DescribeFlow(ctx, c.ID)
	if err != nil {
		return shownFlow{}, named("read flow", err)
	}

	shown := shownFlow{Flow: flow, Failures: []client.FlowJob{}, unfinished: unfinishedRows(flow, holdsOf(ctx, cl))}
	if status := why.SuspendedJob(ctx, cl, flow); status != nil {
		shown.Waits = awaitedWaits(status)
	}
	for i, stage := range flow.Stages {
		limit := shownFailures - len(shown.Failures)
		if stage.Failed == 0 || limit <= 0 {
			continue
		}
		page, err := cl.FlowJobs(ctx, c.ID, client.FlowJobQuery{Stage: i, Failed: true, Details: true, Limit: limit})
		if err != nil {
			return shown, named("list failed jobs", err)
		}
		shown.Failures = append(shown.Failures, page.Rows...)
	}
	return shown, nil
}

// unfinishedRows gives a queued job the reason for which it is held as its state.
func unfinishedRows(flow *client.Flow, holds *taskhold.Finder) (rows [][]string) {
	for i := range flow.Stages {
		for _, count := range flow.Stages[i].Unfinished {
			held := holds.Of(taskhold.Job{Queue: count.Queue, Group: count.Group, Task: count.Task, State: count.State})
			state := cmp.Or(string(held), string(count.State))
			rows = append(rows, []string{
				strconv.Itoa(i + 1), show.OrDash(count.Task), count.Queue, state, strconv.Itoa(count.Jobs),
			})
		}
	}
	return rows
}

func writeFlow(w io.Writer, flow shownFlow) {
	fields := [][]string{
		{"flow", flow.ID},
		{"name", show.OrDash(flow.Name)},
		{"state", string(flow.State)},
		{"on failure", flow.OnFailure},
		{"queues", show.OrDash(strings.Join(flow.Queues, ", "))},
		{"created", show.Time(flow.CreatedAt)},
		{"ended", show.Time(flow.EndedAt)},
	}
	fields = append(fields, errorRows("blocked", flow.Blocked)...)
	if job := flow.WaitingFor; job != nil {
		fields = append(fields, []string{"waiting for", show.FlowJob(job) + ": " + string(job.State)})
	}
	for _, wait := range flow.Waits {
		fields = append(fields, []string{"which waits for", timeline.Subject(wait) + " until " + show.Time(wait.DueAt)})
	}
	if flow.Failure != nil {
		fields = append(fields, errorRows("error", flow.Failure.Error)...)
	}
	table(w, fields)
	if len(flow.unfinished) > 0 {
		printf(w, "\n")
		table(w, append([][]string{{"STAGE", "TASK", "QUEUE", "STATE", "JOBS"}}, flow.unfinished...))
	}

	failed := 0
	rows := [][]string{{"STAGE", "JOBS", "UNFINISHED", "COMPLETED", "FAILED", "CANCELLED", "TASKS"}}
	for i := range flow.Stages {
		stage := &flow.Stages[i]
		failed += stage.Failed
		rows = append(rows, []string{
			strconv.Itoa(i + 1), strconv.Itoa(stage.Jobs), strconv.Itoa(stage.Running), strconv.Itoa(stage.Completed),
			strconv.Itoa(stage.Failed - stage.Cancelled), strconv.Itoa(stage.Cancelled),
			show.OrDash(strings.Join(stage.Tasks, ", ")),
		})
	}
	if !slices.ContainsFunc(flow.Stages, func(stage client.FlowStage) bool { return stage.Cancelled > 0 }) {
		rows = withoutColumn(rows, "CANCELLED")
	}
	printf(w, "\n")
	table(w, rows)

	if len(flow.Failures) > 0 {
		writeFlowFailures(w, flow.Failures, failed)
	}
}

func writeFlowFailures(w io.Writer, jobs []client.FlowJob, total int) {
	rows := [][]string{{"STAGE", "POSITION", "TASK", "QUEUE", "STATE", "ERROR"}}
	for i := range jobs {
		job := &jobs[i]
		rows = append(rows, []string{
			strconv.Itoa(job.Stage + 1), strconv.Itoa(job.Position), show.OrDash(job.Task), job.Queue,
			string(job.State), show.OrDash(show.ShortError(job.Error)),
		})
	}
	printf(w, "\n")
	table(w, rows)

	if total > len(jobs) {
		printf(w, "these are the first %d of %d failed or cancelled jobs; the dashboard lists all\n", len(jobs), total)
	}
}

type flowCancelCmd struct {
	Remote
	ID string `arg:"" help:"Flow ID."`
}

// Run implements the command.
func (c *flowCancelCmd) Run(ctx context.Context, s *Session) error {
	type result struct {
		ID    string           `json:"id"`
		State client.FlowState `json:"state"`
	}
	send := func(cl *client.Client) (result, error) {
		state, err := cl.CancelFlow(ctx, c.ID)
		return result{c.ID, state}, named("cancel flow", err)
	}
	return request(c, s, send, func(w io.Writer, got result) {
		if got.State == client.FlowCompleted {
			printf(w, "nothing was cancelled: flow %s has completed\n", c.ID)
			return
		}
		printf(w, "cancelled flow %s\n", c.ID)
	})
}
