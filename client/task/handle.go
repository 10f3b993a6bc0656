package task

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"waggle/client"
	"waggle/client/internal/waithook"
	"waggle/internal/domain/taskinfo"
)

// Handle names a job with a result of type R. It is safe for concurrent use.
type Handle[R any] struct {
	// Duplicate says that an unfinished job held the value of WithUnique, and the handle names that job.
	Duplicate bool

	client   *client.Client
	job      *client.JobHandle
	blockage blockage
}

// Restore returns the handle with this string, which may come from any SDK. It makes no request. The error matches
// client.ErrInvalid unless the string names a job of the task's app.
func (t *Task[A, R]) Restore(text string) (*Handle[R], error) {
	app := t.definition.app
	conn, err := app.connect()
	if err != nil {
		return nil, err
	}
	job, err := conn.client.Job(text)
	if err != nil {
		return nil, err
	}

	if owner, _ := taskinfo.AppOf(job.Ref().Queue); owner != app.name || job.Ref().Group != taskinfo.Group {
		return nil, fmt.Errorf("%w: the handle names no job of app %q; use Client.Job", client.ErrInvalid, app.name)
	}
	return &Handle[R]{client: conn.client, job: job}, nil
}

// Find returns the handle of the task's unfinished job that holds a value of [WithUnique]. The error matches
// client.ErrNotFound if there is none.
func (t *Task[A, R]) Find(ctx context.Context, unique string) (*Handle[R], error) {
	app := t.definition.app
	conn, err := app.connect()
	if err != nil {
		return nil, err
	}

	job, err := conn.client.FindJob(ctx, app.name, t.Name(), unique)
	if err != nil {
		return nil, err
	}
	return &Handle[R]{client: conn.client, job: job}, nil
}

// String returns the text for Task.Restore and client.Client.Job. It is neither secret nor signed.
func (h *Handle[R]) String() string { return h.job.String() }

// MarshalText makes encoders write the handle as its string.
func (h *Handle[R]) MarshalText() ([]byte, error) { return h.job.MarshalText() }

// Status returns the job's status now, with its details and steps. It leaves out a result over 64 KiB, which Wait and
// Result return.
func (h *Handle[R]) Status(ctx context.Context) (*client.JobStatus, error) {
	return h.job.Describe(ctx)
}

// Wait returns the job's Status once it has ended in any way. It outlasts outages.
//
// With a handler's context, the handler lends its slot meanwhile, but keeps its key and its share of a limit. The error
// matches client.ErrInvalid if the handler has just submitted a job that needs those. [Run] releases them.
func (h *Handle[R]) Wait(ctx context.Context) (*client.JobStatus, error) {
	return h.WaitWithProgress(ctx, nil)
}

// WaitWithProgress is Wait that calls onProgress when the job's progress changes.
func (h *Handle[R]) WaitWithProgress(ctx context.Context, onProgress func(json.RawMessage)) (*client.JobStatus, error) {
	status, err := h.awaitEnd(ctx, onProgress)
	if err != nil {
		return nil, err
	}

	described, err := outlast(ctx, func() (*client.JobStatus, error) { return h.job.Describe(ctx) })
	if err != nil {
		return nil, fmt.Errorf("read the job's steps: %w", err)
	}
	status.Details = described.Details
	status.Steps = described.Steps
	return status, nil
}

// awaitEnd returns a status without details and steps, which cost a broker further reads.
func (h *Handle[R]) awaitEnd(ctx context.Context, onProgress func(json.RawMessage)) (*client.JobStatus, error) {
	if err := errors.Join(h.blockage.check(ctx), checkNotOwn(ctx, h.job.Ref())); err != nil {
		return nil, fmt.Errorf("wait for the job: %w", err)
	}

	ctx, timeout := waithook.WithTimeout(ctx)
	status, err := h.job.WaitWithProgress(ctx, onProgress)
	if expiry := timeout.Err(); expiry != nil {
		return nil, fmt.Errorf("wait for the job: %w", expiry)
	}
	return status, err
}

// Result waits as Wait does. For any ending but completion, the error is a *JobFailedError.
func (h *Handle[R]) Result(ctx context.Context) (result R, err error) {
	status, err := h.awaitEnd(ctx, nil)
	if err != nil {
		return result, err
	}
	if status.State == client.JobCompleted {
		return decodeResult[R](status.Result)
	}

	var lastError string
	for _, attempt := range status.Attempts {
		lastError = cmp.Or(attempt.Error, lastError)
	}
	return result, &JobFailedError{State: status.State, Cause: cmp.Or(status.Reason, status.LastError, lastError)}
}

// Cancel is client.JobHandle.Cancel, for which the job's sender needs only the produce grant.
func (h *Handle[R]) Cancel(ctx context.Context) (client.JobState, error) {
	return h.client.CancelTask(ctx, h.job)
}

// JobFailedError says that a job or a flow ended without a result.
type JobFailedError struct {
	// State is how the job ended. It is client.JobCancelled for a cancelled flow.
	State client.JobState
	// Cause is the first KiB of the handler's last error, or why the job was dropped. It may be empty.
	Cause string
}

func (e *JobFailedError) Error() string {
	switch {
	case e.State == client.JobSettled:
		return "the job has ended, but its outcome is no longer known; raise the group's historySeconds"
	case e.Cause == "":
		return fmt.Sprintf("the job ended as %s", e.State)
	}
	return fmt.Sprintf("the job ended as %s: %s", e.State, e.Cause)
}
