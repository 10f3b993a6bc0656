package why

import (
	"cmp"
	"fmt"
	"slices"

	"waggle/cli/internal/show"
	"waggle/client"
)

// jobStates complete a sentence about a job of a flow.
var jobStates = map[client.JobState]string{
	client.JobRunning:      "is in its queue",
	client.JobUnread:       "has not been read by its group",
	client.JobReady:        "is ready for a worker",
	client.JobBehindKey:    "waits for an earlier job with its key",
	client.JobRetryWait:    "waits for a retry",
	client.JobLeased:       "is leased to a worker",
	client.JobSuspended:    "is suspended",
	client.JobDeadLettered: "was dead-lettered",
	client.JobCancelled:    "was cancelled",
	client.JobDropped:      "was dropped",
	client.JobUnknown:      "was passed by its group without an outcome",
}

// ExplainFlow says what stopped a flow and what it waits for. There is always one reason.
func ExplainFlow(f *FlowFacts) []Reason {
	flow := f.flow
	switch {
	case flow == nil:
		return []Reason{{
			Name: "no_such_flow", Text: fmt.Sprintf("flow %q does not exist, or has expired.", f.id),
			Remedy: "Run `" + f.group.command("flow list", nil) + "` to list the flows of a tenant.",
		}}
	case flow.State == client.FlowCompleted:
		return []Reason{f.completed()}
	case flow.State == client.FlowCancelled:
		return []Reason{{
			Name: "flow_cancelled", Text: "the flow was cancelled: no further stage starts.",
			Remedy: "To repeat its work, submit it with a new ID.",
		}}
	}

	var reasons []Reason
	if flow.State == client.FlowFailed && flow.Failure != nil {
		reasons = append(reasons, f.failed())
	}
	if flow.Blocked != "" {
		reasons = append(reasons, Reason{
			Name: "flow_blocked", Text: "the next stage cannot start: " + flow.Blocked,
			Remedy: "It starts by itself once the cause is fixed. To give up, run " + f.flowCommand("cancel") + ".",
		})
	}
	if f.suspended != nil {
		reasons = append(reasons, f.waiting())
		reasons = append(reasons, f.group.suspendedJob(flow.WaitingFor.Queue, f.suspended)...)
	} else if flow.WaitingFor != nil {
		aboutOtherJobs := func(r Reason) bool { return r.Name == "dead_lettered" || r.Name == "cancelled" }
		reasons = append(reasons, f.waiting())
		reasons = append(reasons, slices.DeleteFunc(Explain(f.group), aboutOtherJobs)...)
	}
	if reasons != nil {
		return reasons
	}
	return []Reason{{
		Name: "flow_advancing", Text: "all jobs of the stage have ended, and the flow is about to continue.",
		Remedy: "If this lasts, run `" + f.group.doctorCommand() + "` to check the leader and the database.",
	}}
}

func (f *FlowFacts) completed() Reason {
	r := Reason{Name: "flow_completed", Text: "the flow completed at " + show.Time(f.flow.EndedAt) + "."}
	cancelled := 0
	for _, stage := range f.flow.Stages {
		r.Messages += int64(stage.Failed)
		cancelled += stage.Cancelled
	}
	if r.Messages > 0 {
		ending := endingOf(int(r.Messages), cancelled)
		r.Text += fmt.Sprintf(" It continued although %d of its jobs %s.", r.Messages, ending)
		r.Remedy = "Run " + f.flowCommand("show") + " to list them."
	}
	return r
}

func (f *FlowFacts) waiting() Reason {
	job := f.flow.WaitingFor
	stage := f.flow.Stages[job.Stage]
	r := Reason{
		Name: "flow_waiting", Messages: int64(stage.Running), Partition: job.Partition,
		Text: fmt.Sprintf("the stage waits for %d of %d jobs. %s", stage.Running, stage.Jobs, describeFirst(job)),
	}
	if !job.DueAt.IsZero() {
		r.Until = &job.DueAt
	}
	return r
}

func (f *FlowFacts) failed() Reason {
	job := f.flow.Failure
	stage := f.flow.Stages[job.Stage]
	ending := endingOf(stage.Failed, stage.Cancelled)
	return Reason{
		Name: "flow_failed", Messages: int64(stage.Failed), Partition: job.Partition,
		Text:   fmt.Sprintf("%d of %d jobs of the stage %s. %s", stage.Failed, stage.Jobs, ending, describeFirst(job)),
		Remedy: f.failureRemedy(job, stage.Failed) + parentWarning(f.id),
	}
}

// endingOf completes a sentence about jobs that have not completed.
func endingOf(jobs, cancelled int) string {
	switch cancelled {
	case 0:
		return "failed"
	case jobs:
		return "were cancelled"
	}
	return "failed or were cancelled"
}

func (f *FlowFacts) failureRemedy(job *client.FlowJob, failed int) string {
	if job.State != client.JobDeadLettered || f.allLetters && len(f.letters) == 0 {
		return "The job has no dead letter to replay, so the flow cannot resume. " +
			"Run " + f.flowCommand("cancel") + ", and submit it with a new ID."
	}

	if !f.allLetters {
		flags := []string{flagWith("--queue", job.Queue), flagWith("--group", job.Group), "--scope group"}
		if job.Task != "" {
			flags = append(flags, flagWith("--task", job.Task))
		}
		return "The flow resumes when all its dead letters are replayed. Once the cause is fixed, run `" +
			f.group.command("dlq replay", nil, flags...) + "`, which also selects jobs outside this flow."
	}

	replay := "Once the cause is fixed, run `" + f.group.command("dlq replay", f.letters, "--scope group") + "`"
	if len(f.letters) < failed {
		return replay + ". Then repeat this command for the other failures."
	}
	return replay + " to resume the flow."
}

// flowCommand returns a `waggle flow` command line for this flow, in backticks.
func (f *FlowFacts) flowCommand(name string) string {
	return "`" + f.group.command("flow "+name, []string{f.id}) + "`"
}

func describeFirst(job *client.FlowJob) string {
	text := "The first, " + show.FlowJob(job) + ", " + cmp.Or(jobStates[job.State], "is "+string(job.State))
	if !job.DueAt.IsZero() {
		text += " until " + show.Time(job.DueAt)
	}
	if job.Error != "" {
		text += fmt.Sprintf("; its last error was %q", show.ShortError(job.Error))
	}
	return text + "."
}
