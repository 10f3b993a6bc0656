package why

import (
	"cmp"
	"context"
	"fmt"

	"waggle/cli/internal/show"
	"waggle/client"
)

// JobFacts is all that the reasons of one job are made from.
type JobFacts struct {
	status *client.JobStatus
	queue  string
	// group is nil for a job that is not in the log, or has ended. For a suspended job, it only builds commands.
	group *Facts
}

// GatherJob is Gather for the job that a handle names.
func GatherJob(ctx context.Context, cl *client.Client, job client.JobRef, connection []string) (*JobFacts, error) {
	status, err := cl.DescribeJob(ctx, job)
	if err != nil {
		return nil, fmt.Errorf("read job: %w", err)
	}
	if status.State == client.JobSuspended {
		return &JobFacts{status: status, queue: job.Queue, group: &Facts{connection: connection}}, nil
	}
	if status.Offset == nil || status.State.Final() {
		return &JobFacts{status: status}, nil
	}

	asked := client.DeliveryQuery{
		Queue: job.Queue, Group: job.Group, Partition: status.Partition,
		TransactionID: cmp.Or(job.ID, job.TransactionID),
	}
	group, err := gatherAt(ctx, cl, asked, *status.Offset, connection)
	if err != nil {
		return nil, err
	}

	if status.Details != nil { // the group may not have found the message, or not have read its task
		group.onlyTask = cmp.Or(status.Details.Task, group.onlyTask)
	}
	return &JobFacts{status: status, group: group}, nil
}

// gatherAt is Gather for the message at an offset. If no ID finds that message, the facts are those of its partition.
func gatherAt(
	ctx context.Context, cl *client.Client, asked client.DeliveryQuery, offset int64, connection []string,
) (*Facts, error) {
	given := asked.TransactionID
	candidates := []func() string{
		func() string { return given },
		func() string { return transactionIDAt(ctx, cl, asked, offset) }, // the copy of a replay has other IDs
	}

	for _, candidate := range candidates {
		asked.TransactionID = candidate()
		if asked.TransactionID == "" {
			continue
		}
		facts, err := Gather(ctx, cl, asked, connection)
		if err != nil || facts.isAbout(offset) {
			return facts, err
		}
	}

	asked.TransactionID = "" // several messages can have the same one
	return Gather(ctx, cl, asked, connection)
}

func (f *Facts) isAbout(offset int64) bool {
	return f.delivery != nil && f.delivery.Message != nil && f.delivery.Message.Offset == offset
}

// transactionIDAt returns nothing if the message cannot be read.
func transactionIDAt(ctx context.Context, cl *client.Client, in client.DeliveryQuery, offset int64) string {
	fetched, err := cl.Fetch(ctx, in.Queue, in.Partition, offset)
	if err != nil || len(fetched.Records) == 0 || fetched.Records[0].Offset != offset {
		return ""
	}
	return fetched.Records[0].TransactionID
}

// Status returns the job's status.
func (f *JobFacts) Status() *client.JobStatus { return f.status }

// ExplainJob says what a job waits for. There is always one reason.
func ExplainJob(f *JobFacts) []Reason { return append(undoReasons(f.status), f.explainState()...) }

func (f *JobFacts) explainState() []Reason {
	if f.status.State == client.JobSuspended {
		return f.group.suspendedJob(f.queue, f.status)
	}
	if f.group != nil {
		return Explain(f.group)
	}

	status := f.status
	r := Reason{
		Name: "job_ended", Text: "the job has ended as " + string(status.State) + ", and is not delivered again.",
		Remedy: "`waggle job status` shows its attempts and result.",
	}
	if !status.State.Final() {
		r = Reason{
			Name: "job_not_in_queue", Text: "the job is " + string(status.State) + ", and has not reached its queue.",
			Remedy: "Brokers append a delayed job when it is due, and a spooled one when they reach the database.",
		}
	}
	if !status.DueAt.IsZero() {
		r.Text += " It is due at " + show.Time(status.DueAt) + "."
		r.Until = &status.DueAt
	}
	if status.LastError != "" {
		r.Text += fmt.Sprintf(" Its last error was %q.", show.ShortError(status.LastError))
	}
	return []Reason{r}
}
