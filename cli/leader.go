package cli

import (
	"context"
	"fmt"
	"io"
	"time"

	"waggle/cli/internal/show"
	"waggle/client"
	"waggle/internal/lib/retry"
)

// LeaderCmd groups the commands about the broker that does the background work.
type LeaderCmd struct {
	Status   LeaderStatusCmd   `cmd:"" help:"Show the current leader and the status of its jobs."`
	StepDown LeaderStepDownCmd `cmd:"" help:"Make the leader resign so that another broker takes over."`
	Run      LeaderRunCmd      `cmd:"" help:"Schedule a job to run now."`
	Enable   LeaderEnableCmd   `cmd:"" help:"Enable a job."`
	Disable  LeaderDisableCmd  `cmd:"" help:"Disable a job across the cluster until it is enabled again."`
}

// LeaderStatusCmd shows the leader.
type LeaderStatusCmd struct {
	Connection
	Output
}

// Run implements the command.
func (c *LeaderStatusCmd) Run(ctx context.Context, s *Session) error {
	send := func(cl *client.Client) (client.LeaderStatus, error) {
		status, err := cl.Admin().Leader(ctx)
		return status, named("leader status", err)
	}
	return request(c, s, send, func(w io.Writer, status client.LeaderStatus) {
		if status.Name == "" {
			fmt.Fprintln(w, "no leader is currently elected")
		} else {
			printf(w, "%s has been the leader since %s, epoch %d\n", status.Name, momentOrDash(status.Since), status.Epoch)
		}
		if len(status.Jobs) == 0 {
			return
		}
		fmt.Fprintln(w)
		rows := [][]string{{"JOB", "ENABLED", "NEXT DUE", "LAST SUCCESS", "ROWS", "TOTAL ROWS", "ERROR"}}
		for _, j := range status.Jobs {
			enabled, failure := "yes", "-"
			if !j.Enabled {
				enabled = "no"
			}
			if j.LastError != nil {
				failure = *j.LastError
			}
			rows = append(rows, []string{
				j.Name, enabled, momentOrDash(j.NextDue), momentOrDash(j.LastSuccess), number(j.LastRows), number(j.RowsDone), failure,
			})
		}
		table(w, rows)
	})
}

func momentOrDash(t *time.Time) string {
	if t == nil {
		return "-"
	}
	return show.Time(*t)
}

// LeaderStepDownCmd makes the leader resign.
type LeaderStepDownCmd struct {
	Connection
	Output
}

const (
	successorPatience = 15 * time.Second
	successorPoll     = 100 * time.Millisecond
)

// Run implements the command. It waits until another broker leads.
func (c *LeaderStepDownCmd) Run(ctx context.Context, s *Session) error {
	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()
	before, err := cl.Admin().Leader(ctx)
	if err != nil {
		return fmt.Errorf("leader status: %w", err)
	}
	name, err := cl.Admin().StepDown(ctx)
	if err != nil {
		return fmt.Errorf("step down: %w", err)
	}
	after, err := awaitSuccessor(ctx, cl, before.Epoch)
	if err != nil {
		return err
	}
	answer := struct {
		SteppedDown string `json:"steppedDown"`
		Leads       string `json:"leads"`
		Epoch       int64  `json:"epoch"`
	}{name, after.Name, after.Epoch}
	return c.print(s.Stdout, answer, func(w io.Writer) {
		printf(w, "%s stepped down, %s is the leader, epoch %d\n", name, after.Name, after.Epoch)
	})
}

func awaitSuccessor(ctx context.Context, cl *client.Client, epoch int64) (client.LeaderStatus, error) {
	for began := time.Now(); ; {
		status, err := cl.Admin().Leader(ctx)
		switch {
		case err != nil:
			return status, fmt.Errorf("leader status: %w", err)
		case status.Name != "" && status.Epoch > epoch:
			return status, nil
		case time.Since(began) > successorPatience:
			return status, Fail(ExitFailed, fmt.Errorf("the leader stepped down but no successor was elected within %v; check that at least one broker runs without --never-lead", successorPatience))
		}
		if err := retry.Sleep(ctx, successorPoll); err != nil {
			return status, err
		}
	}
}

// jobCommand is what the commands about one job have in common.
type jobCommand struct {
	Connection
	Output
	Job string `arg:"" help:"Job name, as shown by leader status."`
}

func (c *jobCommand) do(ctx context.Context, s *Session, what string, call func(*client.Client) error) error {
	type result struct {
		Job  string `json:"job"`
		Done string `json:"done"`
	}
	send := func(cl *client.Client) (result, error) {
		err := call(cl)
		return result{c.Job, what}, named("job "+c.Job, err)
	}
	return request(c, s, send, func(w io.Writer, _ result) { printf(w, "job %s is %s\n", c.Job, what) })
}

// LeaderRunCmd makes a job due.
type LeaderRunCmd struct{ jobCommand }

// Run implements the command.
func (c *LeaderRunCmd) Run(ctx context.Context, s *Session) error {
	return c.do(ctx, s, "due now", func(cl *client.Client) error { return cl.Admin().RunJob(ctx, c.Job) })
}

// LeaderEnableCmd switches a job on.
type LeaderEnableCmd struct{ jobCommand }

// Run implements the command.
func (c *LeaderEnableCmd) Run(ctx context.Context, s *Session) error {
	return c.do(ctx, s, "switched on", func(cl *client.Client) error { return cl.Admin().SwitchJob(ctx, c.Job, true) })
}

// LeaderDisableCmd switches a job off.
type LeaderDisableCmd struct{ jobCommand }

// Run implements the command.
func (c *LeaderDisableCmd) Run(ctx context.Context, s *Session) error {
	disable := func(cl *client.Client) error { return cl.Admin().SwitchJob(ctx, c.Job, false) }
	return c.do(ctx, s, "switched off", disable)
}
