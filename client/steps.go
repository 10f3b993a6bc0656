package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"

	"github.com/google/uuid"

	"waggle/fault"
	"waggle/internal/domain/stepinfo"
)

const stepsPath = "/api/v1/tasks/steps"

var errNoSteps = fmt.Errorf("steps, waits and signals are %w: "+
	"upgrade all brokers to 0.7.0 or later, and run `waggle migrate finalize`", ErrUnsupported)

// JobStep is a stored step or wait of a job. Its Kind is "step", "error", "sleep", "signal" or "run", and its State is
// "completed", "failed", "waiting" or "timed_out".
type JobStep = stepinfo.Step

// StepRef names a step or a wait of a leased job.
type StepRef struct {
	JobPlace
	// LeaseID is that of the Message.
	LeaseID string `json:"leaseId"`
	// IdempotencyKey is the job's first message ID.
	IdempotencyKey string `json:"idempotencyKey"`
	// Name has 1 to 256 bytes, without control characters.
	Name string `json:"name"`
}

// StepRequest stores the result or the error of a step, or begins a wait.
type StepRequest struct {
	StepRef
	// Kind is that of a JobStep.
	Kind stepinfo.Kind `json:"kind"`
	// Value is the result or the error of a step, as JSON of at most 64 KiB. The default is null.
	Value json.RawMessage `json:"value,omitempty"`
	// DurationMs is how long a step has run.
	DurationMs int64 `json:"durationMs,omitempty"`
	// TimeoutMs is the length of a sleep, or of a wait for a signal. The default and the limit are 90 days.
	TimeoutMs *int64 `json:"timeoutMs,omitempty"`
	// Detach keeps the child of the kind "run" going if the job is cancelled. It needs brokers of 0.8.0.
	Detach bool `json:"detach,omitempty"`
}

// Signal sends a value, as JSON of at most 64 KiB, to every wait for this name in the app that is pending or begins
// within seven days. A nil value is null. The first value wins: stored is false if the name already has one.
func (c *Client) Signal(ctx context.Context, app, name string, value json.RawMessage) (stored bool, _ error) {
	if err := stepinfo.CheckName("a signal's name", name); err != nil {
		return false, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if !json.Valid(orNull(value)) {
		return false, fmt.Errorf("%w: a signal's value must be JSON", ErrInvalid)
	}

	request := struct {
		App       string          `json:"app"`
		Name      string          `json:"name"`
		Value     json.RawMessage `json:"value"`
		RequestID string          `json:"requestId"`
	}{app, name, orNull(value), uuid.NewString()}
	var response struct {
		Duplicate bool `json:"duplicate"`
	}
	k := call{method: http.MethodPost, path: "/api/v1/tasks/signal", key: app}
	if err := c.sendStep(ctx, k, request, &response); err != nil {
		return false, err
	}
	return !response.Duplicate, nil
}

// JobSteps returns the steps and waits of a job in order, with their whole values. It needs the consume grant. Most
// programs use package task instead of this and the next two methods.
func (c *Client) JobSteps(ctx context.Context, queue, idempotencyKey string) ([]JobStep, error) {
	query := url.Values{"queue": {queue}, "idempotencyKey": {idempotencyKey}}
	var response struct {
		Steps []JobStep `json:"steps"`
	}
	k := call{method: http.MethodGet, path: stepsPath + "?" + query.Encode(), key: queue}
	err := c.sendStep(ctx, k, nil, &response)
	return response.Steps, err
}

// StoreStep returns the stored step or wait, which is an earlier one if the job already has the name. If the error
// matches ErrLeaseLost, nothing was stored. With the code "job_cancelled", only a step or an error was.
// The queue is the job's, and selects the preferred broker.
func (c *Client) StoreStep(ctx context.Context, queue string, request StepRequest) (JobStep, error) {
	var step JobStep
	err := c.sendStep(ctx, call{method: http.MethodPost, path: stepsPath, key: queue}, request, &step)
	return step, err
}

// SuspendJob ends a delivery, instead of an ack, until a wait has ended. It returns false if that has happened already
// and the job is delivered again, or if the job has been cancelled. The error can match ErrLeaseLost.
func (c *Client) SuspendJob(ctx context.Context, queue string, wait StepRef) (suspended bool, _ error) {
	var response struct {
		Suspended bool `json:"suspended"`
	}
	k := call{method: http.MethodPost, path: "/api/v1/tasks/suspend", key: queue}
	err := c.sendStep(ctx, k, wait, &response)
	return response.Suspended, err
}

// sendStep is sendJSON for the routes that need brokers of 0.7.0 and a finalized database.
func (c *Client) sendStep(ctx context.Context, k call, request, response any) error {
	err := c.sendJSON(ctx, k, request, response)
	if hasCode(err, fault.MigrationRequired) {
		return errNoSteps
	}
	return replaceMissingRoute(err, errNoSteps)
}
