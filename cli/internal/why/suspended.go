package why

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"waggle/cli/internal/show"
	"waggle/client"
	"waggle/internal/domain/health"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/domain/timeline"
)

// SuspendedJob returns the status, with its steps, of the job that a flow waits for. It returns nil unless that job is
// suspended and can be read.
func SuspendedJob(ctx context.Context, cl *client.Client, flow *client.Flow) *client.JobStatus {
	job := flow.WaitingFor
	if job == nil || job.State != client.JobSuspended {
		return nil
	}

	ref := client.JobRef{Queue: job.Queue, Group: job.Group, Partition: job.Partition, Offset: job.Offset}
	status, err := cl.DescribeJob(ctx, ref)
	if err != nil || status.State != client.JobSuspended {
		return nil
	}
	return status
}

// suspendedJob says for each wait of a suspended job of the queue when it ends, and how to end it earlier.
func (f *Facts) suspendedJob(queue string, status *client.JobStatus) (reasons []Reason) {
	r := Reason{Name: "job_suspended", Messages: 1, Partition: status.Partition, Until: &status.DueAt}
	waits := timeline.Awaited(status.Steps, status.DueAt)
	if len(waits) == 0 {
		r.Text = "the job is suspended until " + show.Time(status.DueAt) + " at the latest."
		r.Remedy = "It continues when its wait ends."
		return []Reason{r}
	}

	opening := "the job is suspended, and waits for "
	for _, wait := range waits[:min(len(waits), timeline.MaxShownWaits)] {
		r.Text, r.Remedy = f.explainWait(queue, status, wait)
		r.Text, r.Until = opening+r.Text, &wait.DueAt
		reasons = append(reasons, r)
		opening = "it also waits for "
	}
	if more := len(waits) - len(reasons); more > 0 {
		r.Text, r.Remedy = "it has "+health.Counted(more, "more wait")+".", "`waggle job status` lists them all."
		r.Until = nil
		reasons = append(reasons, r)
	}
	return reasons
}

// explainWait returns a text that completes "waits for".
func (f *Facts) explainWait(queue string, status *client.JobStatus, wait *client.JobStep) (text, remedy string) {
	text = timeline.Subject(wait) + ". The wait times out at " + show.Time(wait.DueAt) + "."
	command := f.waitCommand(queue, status, wait)
	switch wait.Kind {
	case stepinfo.KindSignal:
		return text, "To send the signal yourself, run `" + command +
			"`, with a JSON value after the name if the job expects one."
	case stepinfo.KindReceive:
		return text, "To send one yourself, run `" + command +
			"`, with a JSON value after the topic if the job expects one."
	case stepinfo.KindRun:
		return text, "Run `" + f.command("why", nil, flagWith("--flow", wait.Flow)) +
			"` to see what the child waits for, or `" + command + "` to give it up."
	default:
		text = timeline.Subject(wait) + " at " + show.Time(wait.DueAt) + "."
		if wait.Kind == stepinfo.KindRetry {
			text += fmt.Sprintf(" That follows %q.", show.ShortError(timeline.Value(wait)))
		}
		return text, "It continues by itself, and uses no worker until then."
	}
}

// waitCommand returns the command line that ends a wait, or nothing if only time does.
func (f *Facts) waitCommand(queue string, status *client.JobStatus, wait *client.JobStep) string {
	switch {
	case wait.Kind == stepinfo.KindSignal:
		app, _ := taskinfo.AppOf(queue)
		return f.command("signal", []string{app, timeline.SignalOf(wait)})
	case wait.Kind == stepinfo.KindReceive && len(wait.Topics) > 0:
		return f.command("job send", []string{cmp.Or(status.Job, "HANDLE"), wait.Topics[0]})
	case wait.Kind == stepinfo.KindRun:
		return f.command("flow cancel", []string{wait.Flow})
	}
	return ""
}

// WaitCommand is a command that ends a wait before its deadline.
type WaitCommand struct {
	// Wait is the wait's name, and Line the command line.
	Wait, Line string
}

// WaitCommands returns those for the waits of a job of the queue, if it is suspended.
func WaitCommands(queue string, status *client.JobStatus, connection []string) (commands []WaitCommand) {
	if status.State != client.JobSuspended {
		return nil
	}

	f := &Facts{connection: connection}
	for _, wait := range timeline.Awaited(status.Steps, status.DueAt) {
		if line := f.waitCommand(queue, status, wait); line != "" {
			commands = append(commands, WaitCommand{Wait: wait.Name, Line: line})
		}
	}
	return commands
}

// suspendedJobs describes those of the whole queue. It returns nothing if a partition was asked for.
func (f *Facts) suspendedJobs() []Reason {
	var total int64
	var most *task
	for i := range f.tasks {
		t := &f.tasks[i]
		total += t.here.Suspended
		if most == nil || t.here.Suspended > most.here.Suspended {
			most = t
		}
	}
	if total == 0 || f.asked.Partition != "" {
		return nil
	}

	jobs := health.Counted(total, "suspended job")
	if most.here.SuspendedIsMinimum {
		jobs = "at least " + jobs
	}
	ofTask := " of task " + most.Task
	if most.here.Suspended < total {
		ofTask = fmt.Sprintf(", including %d of task %s", most.here.Suspended, most.Task)
	}

	list := f.command("job list", nil, flagWith("--app", most.App), "--state suspended --handles")
	return []Reason{{
		Name: "suspended", Messages: total,
		Text: fmt.Sprintf("the group has %s%s. Such a job sleeps, or waits for a signal, a message or a child, "+
			"and is not pending.", jobs, ofTask),
		Remedy: "`" + list + "` lists them, and `waggle why` with --job says what one waits for.",
	}}
}

// seekWarning is a sentence that follows the suggestion of a seek, or nothing.
func (f *Facts) seekWarning() string {
	if f.delivery.SuspendedJobs == 0 {
		return ""
	}
	return " A seek also makes the group's suspended jobs dead letters."
}

// restartHint is a sentence that follows the suggestion of a replay, or nothing.
func (f *Facts) restartHint() string {
	if !isOfApp(f.delivery) {
		return ""
	}
	return " A job that failed from a signal's timeout or a child's failure gets that outcome again, " +
		"unless --restart makes all its steps run again."
}

// parentWarning is a sentence that follows the suggestion to replay the jobs of a flow, or nothing.
func parentWarning(flow string) string {
	if !strings.HasPrefix(flow, stepinfo.FlowPrefix) {
		return ""
	}
	return " A parent that has stored this flow's failure does not see such a replay. " +
		"To run a new child instead, replay the parent with --restart."
}

// SeekNotice says what a seek has done to a group that had suspended jobs. before is its state before the seek.
func SeekNotice(before *client.Delivery, connection []string) string {
	f := &Facts{delivery: before, connection: connection}
	return "the group had suspended jobs; those in the moved partitions are now dead letters, " +
		"unless it reads them again. `" + f.replayCommand() +
		"` continues them, and replays the group's other dead letters too."
}
