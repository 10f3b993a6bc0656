package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/google/uuid"

	"waggle/fault"
	"waggle/internal/domain/stepinfo"
)

const stepsPath = "/api/v1/tasks/steps"

var (
	errNoSteps = fmt.Errorf("steps, waits and signals are %w: "+
		"upgrade all brokers to 0.7.0 or later, and run `waggle migrate finalize`", ErrUnsupported)
	errNoWorkflows = fmt.Errorf("this request is %w: "+
		"upgrade all brokers to 0.8.0 or later, and run `waggle migrate finalize`", ErrUnsupported)
)

// JobStep is a stored step or wait of a job. Its Kind is "step", "error", "sleep", "signal", "run", "receive",
// "retry" or "patch", or in a status also "undo". Its State is "completed", "failed", "waiting" or "timed_out".
type JobStep = stepinfo.Step

// StepList is what a job has stored.
type StepList struct {
	// Steps are its steps and waits in order, with their whole values.
	Steps []JobStep `json:"steps"`
	// Workflows says that the brokers have messages, undo, retries of steps, patches, overlapping waits and values
	// over 64 KiB. These need release 0.8.0 and `waggle migrate finalize`.
	Workflows bool `json:"workflows,omitempty"`
}

// JobWaits says which waits of a running job are over, and which have submitted their child.
type JobWaits = stepinfo.Waits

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
	// Value is that of a step, an error, a retry or a patch, as JSON of at most 4 MiB. The default is null.
	Value json.RawMessage `json:"value,omitempty"`
	// DurationMs is how long a step has run.
	DurationMs int64 `json:"durationMs,omitempty"`
	// TimeoutMs is the length of any wait but the kind "run". The default and the limit are 90 days.
	TimeoutMs *int64 `json:"timeoutMs,omitempty"`
	// Detach keeps the child of the kind "run" going if the job is cancelled. It needs brokers of 0.8.0.
	Detach bool `json:"detach,omitempty"`
	// Undo says that a step has an undo. It and the following fields need StepList.Workflows.
	Undo bool `json:"undo,omitempty"`
	// Signal is the one to wait for, if that has another name than the wait.
	Signal string `json:"signal,omitempty"`
	// Topics are the 1 to 16 of the kind "receive".
	Topics []string `json:"topics,omitempty"`
	// Pending names the handler's other waits whose outcomes it has not got. They are ordered after this outcome.
	Pending []string `json:"pending,omitempty"`
}

// Signal sends a value, as JSON of at most 4 MiB, to every wait for this name in the app that is pending or begins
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

// ForgetSignal removes a signal's value, so that the name can get another. Waits that have ended keep their outcome.
// It returns false if the name has no value.
func (c *Client) ForgetSignal(ctx context.Context, app, name string) (forgotten bool, _ error) {
	var response struct {
		Forgotten bool `json:"forgotten"`
	}
	k := call{method: http.MethodPost, path: "/api/v1/tasks/signal/forget", key: app}
	err := c.sendWorkflow(ctx, k, map[string]string{"app": app, "name": name}, &response)
	return response.Forgotten, err
}

// JobSteps is ReadSteps that returns only the steps.
func (c *Client) JobSteps(ctx context.Context, queue, idempotencyKey string) ([]JobStep, error) {
	list, err := c.ReadSteps(ctx, queue, idempotencyKey)
	return list.Steps, err
}

// ReadSteps returns what a job has stored. It needs the consume grant. With the code "job_undoing", call ReadUndoing.
// Most programs use package task instead of this and the next three methods.
func (c *Client) ReadSteps(ctx context.Context, queue, idempotencyKey string) (StepList, error) {
	var list StepList
	err := c.sendStep(ctx, readOfJob(stepsPath, queue, idempotencyKey), nil, &list)
	return list, err
}

func readOfJob(path, queue, idempotencyKey string) call {
	query := url.Values{"queue": {queue}, "idempotencyKey": {idempotencyKey}}
	return call{method: http.MethodGet, path: path + "?" + query.Encode(), key: queue}
}

// StoreStep returns the stored step or wait, which is an earlier one if the job already has the name. If the error
// matches ErrLeaseLost, nothing was stored. With the code "job_cancelled", only a step or an error was.
// The queue is the job's, and selects the preferred broker.
func (c *Client) StoreStep(ctx context.Context, queue string, request StepRequest) (JobStep, error) {
	var step JobStep
	err := c.sendStep(ctx, call{method: http.MethodPost, path: stepsPath, key: queue}, request, &step)
	return step, err
}

// WatchWaits says where the named waits of a job stand, and changes nothing. It waits up to the timeout, of at most
// 10 s, for one to be over. It may return earlier.
func (c *Client) WatchWaits(
	ctx context.Context, queue, idempotencyKey string, names []string, timeout time.Duration,
) (JobWaits, error) {
	request := struct {
		Queue          string   `json:"queue"`
		IdempotencyKey string   `json:"idempotencyKey"`
		Names          []string `json:"names"`
		WaitMs         int64    `json:"waitMs"`
	}{queue, idempotencyKey, names, timeout.Milliseconds()}

	var waits JobWaits
	k := call{method: http.MethodPost, path: "/api/v1/tasks/waits", key: queue, timeout: timeout + c.config.Timeout}
	err := c.sendWorkflow(ctx, k, request, &waits)
	return waits, err
}

// SuspendJob ends a delivery, instead of an ack, until the wait or one of the others has ended. It returns false if
// that has happened already and the job is delivered again, or if the job has been cancelled. The error can match
// ErrLeaseLost.
func (c *Client) SuspendJob(
	ctx context.Context, queue string, wait StepRef, others ...string,
) (suspended bool, _ error) {
	request := struct {
		StepRef
		Name  string   `json:"name,omitempty"` // hides that of StepRef, which is always sent
		Names []string `json:"names,omitempty"`
	}{StepRef: wait, Name: wait.Name}
	if len(others) > 0 {
		request.Names = append([]string{wait.Name}, others...)
		request.Name = ""
	}

	var response struct {
		Suspended bool `json:"suspended"`
	}
	k := call{method: http.MethodPost, path: "/api/v1/tasks/suspend", key: queue}
	err := c.sendStep(ctx, k, request, &response)
	return response.Suspended, err
}

// sendStep is sendJSON for the routes that need brokers of 0.7.0 and a finalized database.
func (c *Client) sendStep(ctx context.Context, k call, request, response any) error {
	return replaceUnsupported(c.sendJSON(ctx, k, request, response), errNoSteps)
}

// sendWorkflow is sendStep for the routes that need brokers of 0.8.0.
func (c *Client) sendWorkflow(ctx context.Context, k call, request, response any) error {
	return replaceUnsupported(c.sendJSON(ctx, k, request, response), errNoWorkflows)
}

func replaceUnsupported(err, unsupported error) error {
	if hasCode(err, fault.MigrationRequired) {
		return unsupported
	}
	return replaceMissingRoute(err, unsupported)
}
