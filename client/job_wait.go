package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"waggle/client/internal/waithook"
	"waggle/internal/lib/retry"
)

const (
	// progressPoll is the length of a wait's polls if it reports progress. It also paces those that end early.
	progressPoll = 500 * time.Millisecond
	// replayTimeout is how long Status and Cancel look for a spooled job.
	replayTimeout = 30 * time.Second

	codeNoGroup   = "group_not_found"
	codeNoMessage = "message_not_found"
	codeNoKey     = "encryption_key_missing"
)

var jobBackoff = retry.Policy{Initial: 50 * time.Millisecond, Max: time.Second, Jitter: 0.3}

// Status is Client.JobStatus. It waits up to 30 s for a spooled job to be replayed.
func (h *JobHandle) Status(ctx context.Context) (*JobStatus, error) {
	return afterReplay(ctx, h, h.client.JobStatus)
}

// Describe is Status with the job's details and steps; see Client.DescribeJob.
func (h *JobHandle) Describe(ctx context.Context) (*JobStatus, error) {
	return afterReplay(ctx, h, h.client.DescribeJob)
}

// Cancel is Client.CancelJob. It waits up to 30 s for a spooled job to be replayed. A job that is still delayed is
// cancelled for all groups.
func (h *JobHandle) Cancel(ctx context.Context) (JobState, error) {
	return afterReplay(ctx, h, h.client.CancelJob)
}

// afterReplay repeats a request while the job may still be in a spool.
func afterReplay[T any](
	ctx context.Context, h *JobHandle, request func(context.Context, JobRef) (T, error),
) (T, error) {
	began := time.Now()
	backoff := jobBackoff.Start()
	for {
		response, err := request(ctx, h.Ref())
		if !h.mayBeInSpool(err) || time.Since(began) >= replayTimeout {
			return response, err
		}
		if backoff.Wait(ctx) != nil {
			return response, endOfWait(ctx, err)
		}
	}
}

// Wait returns the job's status once its State is final, whichever that is: a dead-lettered or cancelled job is no
// error. It outlasts outages, and waits for a group whose worker has not started. If ctx ends first, the error matches
// ctx.Err() and names the last failure, and the job is not affected.
//
// With the context of a handler that has key or message delivery, the handler lends its slot while it waits.
func (h *JobHandle) Wait(ctx context.Context) (*JobStatus, error) {
	return h.WaitWithProgress(ctx, nil)
}

// WaitWithProgress is Wait that reads the job's progress every 500 ms. If that has changed, it calls onProgress on the
// caller's goroutine.
func (h *JobHandle) WaitWithProgress(ctx context.Context, onProgress func(json.RawMessage)) (*JobStatus, error) {
	end, err := waithook.Begin(ctx)
	if err != nil {
		return nil, fmt.Errorf("wait for the job: %w", err)
	}
	defer end()

	timeout := defaultWait
	if onProgress != nil {
		timeout = progressPoll
	}

	job, shown := h.Ref(), "null"
	for {
		began := time.Now()
		status, err := h.client.AwaitJobStatus(ctx, job, timeout)
		if err != nil {
			status, err = h.retryStatus(ctx, err)
		}
		if err != nil {
			return nil, err
		}

		progress := orNull(status.Progress)
		if onProgress != nil && string(progress) != shown {
			shown = string(progress)
			onProgress(progress)
		}
		if status.State.Final() {
			return status, nil
		}

		job = h.quickestRef(status)
		if retry.Sleep(ctx, progressPoll-time.Since(began)) != nil {
			return nil, endOfWait(ctx, nil)
		}
	}
}

// quickestRef saves the broker another search for a transaction ID that it has found.
func (h *JobHandle) quickestRef(status *JobStatus) JobRef {
	job := h.Ref()
	if job.ID != "" || job.MessageID != "" || status.Offset == nil {
		return job
	}
	return JobRef{Queue: job.Queue, Group: job.Group, Partition: status.Partition, Offset: status.Offset}
}

// retryStatus reads the status after a failed poll. Its requests do not wait, so the failure that it reports at the end
// of ctx is a current one.
func (h *JobHandle) retryStatus(ctx context.Context, failure error) (*JobStatus, error) {
	if ctx.Err() != nil {
		return nil, endOfWait(ctx, nil)
	}

	backoff := jobBackoff.Start()
	for h.isTemporary(failure) {
		if backoff.Wait(ctx) != nil {
			return nil, endOfWait(ctx, failure)
		}

		status, err := h.client.AwaitJobStatus(ctx, h.Ref(), 0)
		if err == nil {
			return status, nil
		}
		if ctx.Err() == nil {
			failure = err
		}
	}
	return nil, failure
}

func (h *JobHandle) isTemporary(err error) bool {
	unavailable := errors.Is(err, ErrUnavailable) && !hasCode(err, codeNoKey)
	return unavailable || hasCode(err, codeNoGroup) || h.mayBeInSpool(err)
}

func (h *JobHandle) mayBeInSpool(err error) bool {
	return h.name.Spooled && hasCode(err, codeNoMessage)
}

func hasCode(err error, code string) bool {
	refused, ok := errors.AsType[*Error](err)
	return ok && refused.Code == code
}

// endOfWait returns the error of a wait whose context has ended. The failure may be nil.
func endOfWait(ctx context.Context, failure error) error {
	if failure == nil {
		return fmt.Errorf("wait for the job: %w", ctx.Err())
	}
	return fmt.Errorf("wait for the job: %w; the last request failed: %w", ctx.Err(), failure)
}
