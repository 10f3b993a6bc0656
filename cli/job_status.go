package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"waggle/api/frontend/taskhold"
	"waggle/cli/internal/show"
	"waggle/cli/internal/why"
	"waggle/client"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/lib/readable"
)

var errUnknownOutcome = errors.New("the job has ended without a dead letter, but no history says that it completed; " +
	"keep the outcomes of later jobs with `waggle group configure GROUP --queue QUEUE --history 1d`")

// jobStatusCmd shows a job's status.
type jobStatusCmd struct {
	Remote
	Name jobName `embed:""`

	Wait    bool          `env:"-" help:"Wait until the job has ended."`
	Timeout time.Duration `env:"-" help:"End --wait after this time. By default there is no limit."`
}

// Help implements kong.HelpProvider.
func (c *jobStatusCmd) Help() string {
	return `Attempts, progress and the result need a group with --history. Without it, a completed job is only
"settled", as is one that was cancelled or whose dead letter was deleted.

    waggle job status "$HANDLE" --wait --timeout 5m
    waggle job status --queue mails --group mailer --key ann --transaction-id welcome-ann

With --wait, the exit code is 1 at the timeout, and for a job that was dead-lettered, dropped or cancelled.
It is 7 for a "settled" job, whose outcome is unknown. A result over 64 KiB is printed only with --wait.`
}

// Run implements the command.
func (c *jobStatusCmd) Run(ctx context.Context, s *Session) error {
	if c.Timeout < 0 || c.Timeout > 0 && !c.Wait {
		return usageError("--timeout requires --wait, and must not be negative")
	}
	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()

	job, err := c.Name.resolve(cl)
	if err != nil {
		return err
	}
	status, err := c.read(ctx, job)
	if err != nil {
		return withSettingsExitCode(fmt.Errorf("read job status: %w", err))
	}

	// This is a request of its own, so that the polls of a wait do not read the message.
	described, err := cl.DescribeJob(ctx, job.Ref())
	if err == nil {
		status.Details, status.Job, status.Steps = described.Details, described.Job, described.Steps
	} else if !errors.Is(err, client.ErrNotFound) {
		printf(s.Stderr, "waggle: warning: read the job's arguments and steps: %s\n", show.EscapeValue(err.Error()))
	}

	var held client.TaskHold
	if details, ref := status.Details, job.Ref(); details != nil {
		queued := taskhold.Job{Queue: ref.Queue, Group: ref.Group, Task: details.Task, State: status.State}
		held = holdsOf(ctx, cl).Of(queued)
	}
	commands := why.WaitCommands(job.Ref().Queue, status, c.words(cl))
	if err := c.print(s.Stdout, status, func(w io.Writer) { writeJobStatus(w, status, held, commands) }); err != nil {
		return err
	}

	switch {
	case !c.Wait, status.State == client.JobCompleted:
		return nil
	case status.State == client.JobSettled:
		return Fail(ExitWarning, errUnknownOutcome)
	case status.State.Final() && status.LastError != "":
		return fmt.Errorf("the job ended as %s: %s", status.State, show.ShortError(status.LastError))
	case status.State.Final():
		return fmt.Errorf("the job ended as %s", status.State)
	}
	return fmt.Errorf("the job has not ended after %v: wait again, or find the cause with `waggle why`",
		readable.Duration(c.Timeout))
}

// read returns the current status if a wait times out.
func (c *jobStatusCmd) read(ctx context.Context, job namedJob) (*client.JobStatus, error) {
	if !c.Wait {
		return job.Status(ctx)
	}
	if c.Timeout == 0 {
		return job.Wait(ctx)
	}

	waiting, endWait := context.WithTimeout(ctx, c.Timeout)
	defer endWait()
	status, err := job.Wait(waiting)
	if err == nil || waiting.Err() == nil {
		return status, err
	}

	const lastReadTimeout = 5 * time.Second
	ctx, cancel := context.WithTimeout(ctx, lastReadTimeout)
	defer cancel()
	return job.Status(ctx)
}

func holdsOf(ctx context.Context, cl *client.Client) *taskhold.Finder {
	return taskhold.New(func(app string) (client.TaskList, error) {
		return cl.Admin().Tasks(ctx, client.TaskQuery{App: app})
	})
}

func writeJobStatus(w io.Writer, status *client.JobStatus, held client.TaskHold, commands []why.WaitCommand) {
	fields := [][]string{{"state", string(status.State)}}
	add := func(present bool, name, value string) {
		if present {
			fields = append(fields, []string{name, value})
		}
	}
	add(held != "", "held", string(held))
	if details := status.Details; details != nil {
		add(details.Task != "", "task", details.Task)
		add(true, "arguments", argumentsText(details))
		add(len(details.Tags) > 0, "tags", tagsText(details.Tags))
		add(details.Flow != "", "flow", details.Flow)
	}
	add(status.Reason != "", "reason", jobinfo.Reason(status.Reason).Explain())
	add(status.Cancelling, "cancelling", "true")
	if status.Offset != nil {
		fields = append(fields, []string{"partition", status.Partition}, []string{"offset", number(*status.Offset)})
	}
	add(status.Attempt > 0, "attempt", strconv.Itoa(status.Attempt))
	fields = append(fields, stepFields(status)...)
	add(!status.DueAt.IsZero(), "until", show.Time(status.DueAt))
	add(status.DeadLetterID != "", "dead letter", status.DeadLetterID)
	fields = append(fields, errorRows("last error", status.LastError)...)
	add(string(status.Progress) != "null", "progress", readable.JSON(string(status.Progress)))
	add(string(status.Result) != "null", "result", readable.JSON(string(status.Result)))
	add(status.ResultOmitted, "result", "(over 64 KiB; add --wait to print it)")
	table(w, fields)
	writeSteps(w, status)
	writeWaitCommands(w, commands)
	if len(status.Attempts) == 0 {
		return
	}

	rows := [][]string{{"ATTEMPT", "STARTED", "ENDED", "OUTCOME", "ERROR"}}
	for _, a := range status.Attempts {
		rows = append(rows, []string{
			strconv.Itoa(a.Attempt), show.Time(a.StartedAt), show.Time(a.EndedAt), a.Outcome,
			show.OrDash(show.ShortError(a.Error)),
		})
	}
	printf(w, "\n")
	table(w, rows)
}
