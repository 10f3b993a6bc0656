package cli

import (
	"context"
	"errors"
	"time"

	"waggle/client"
	"waggle/internal/lib/retry"
)

// A wait for a job without a handle repeats long polls of jobPoll, with jobPause between them.
const jobPoll, jobPause = 30 * time.Second, 250 * time.Millisecond

// jobCmd finds jobs, and acts on one job of a group with key or message delivery.
type jobCmd struct {
	List   jobListCmd   `cmd:"" help:"List and search the jobs of an app's tasks."`
	Status jobStatusCmd `cmd:"" help:"Show a job's state, arguments, steps, attempts and result, or wait for them."`
	Send   jobSendCmd   `cmd:"" help:"Send a message to a job of a task."`
	Cancel jobCancelCmd `cmd:"" help:"Cancel a waiting, suspended or running job, or all that match some filters."`
}

// jobName holds the argument or the flags that name a job.
type jobName struct {
	Handle string `arg:"" optional:"" help:"A job handle from an SDK, which begins with wj1. and replaces the flags."`

	Queue         string `env:"-" help:"Queue name."`
	Group         string `env:"-" help:"Consumer group. Omit for queue mode."`
	ID            string `env:"-" name:"id" help:"Message ID."`
	Partition     string `env:"-" help:"Partition, for --offset or --transaction-id."`
	Offset        *int64 `env:"-" placeholder:"N" help:"Offset in --partition."`
	TransactionID string `env:"-" name:"transaction-id" help:"Transaction ID. Add its --partition or --key."`
	Key           string `env:"-" help:"Key of the push, for --transaction-id."`
}

// namedJob is a *client.JobHandle or a jobByRef.
type namedJob interface {
	Ref() client.JobRef
	Status(context.Context) (*client.JobStatus, error)
	Wait(context.Context) (*client.JobStatus, error)
	Cancel(context.Context) (client.JobState, error)
}

// resolve makes no request.
func (n jobName) resolve(cl *client.Client) (namedJob, error) {
	if err := n.check(); err != nil {
		return nil, err
	}
	if n.Handle == "" {
		return jobByRef{client: cl, ref: client.JobRef{
			Queue: n.Queue, Group: n.Group, ID: n.ID, Partition: n.Partition, Offset: n.Offset,
			Key: n.Key, TransactionID: n.TransactionID,
		}}, nil
	}

	handle, err := cl.Job(n.Handle)
	if err != nil {
		return nil, usageError("%w; for a message ID, use --queue, --group and --id", err)
	}
	return handle, nil
}

func (n jobName) check() error {
	byID := n.ID != "" && n == jobName{Queue: n.Queue, Group: n.Group, ID: n.ID}
	byOffset := n.Offset != nil && n.Partition != "" && n.ID == "" && n.TransactionID == "" && n.Key == ""
	byTransactionID := n.TransactionID != "" && n.ID == "" && n.Offset == nil

	switch {
	case n.Handle != "" && n != jobName{Handle: n.Handle}:
		return usageError("give either a job handle, or flags such as --queue, --group and --id")
	case n.Handle != "":
		return nil
	case n.Queue == "" || !byID && !byOffset && !byTransactionID:
		return usageError("give a job handle, or --queue and one of: --id; --partition and --offset; " +
			"--transaction-id with the --partition or --key of its push")
	}
	return nil
}

// jobByRef is a job that flags name.
type jobByRef struct {
	client *client.Client
	ref    client.JobRef
}

// Ref implements namedJob.
func (j jobByRef) Ref() client.JobRef { return j.ref }

// Status implements namedJob.
func (j jobByRef) Status(ctx context.Context) (*client.JobStatus, error) {
	return j.client.JobStatus(ctx, j.ref)
}

// Cancel implements namedJob.
func (j jobByRef) Cancel(ctx context.Context) (client.JobState, error) {
	return j.client.CancelJob(ctx, j.ref)
}

// Wait implements namedJob. It outlasts outages once it has found the job, but a mistyped name or URL fails at once.
func (j jobByRef) Wait(ctx context.Context) (*client.JobStatus, error) {
	if status, err := j.client.AwaitJobStatus(ctx, j.ref, 0); err != nil || status.State.Final() {
		return status, err
	}

	for {
		status, err := j.client.AwaitJobStatus(ctx, j.ref, jobPoll)
		refused, isRefusal := errors.AsType[*client.Error](err)
		lacksKey := isRefusal && refused.Code == "encryption_key_missing"
		temporary := errors.Is(err, client.ErrUnavailable) && !lacksKey
		if !temporary && (err != nil || status.State.Final()) {
			return status, err
		}

		if err := retry.Sleep(ctx, jobPause); err != nil {
			return nil, err
		}
	}
}
