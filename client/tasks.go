package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/google/uuid"
)

var errNoTasks = fmt.Errorf("tasks and flows are %w", errBrokerTooOld)

// TaskSchedule sends a task without arguments at each tick.
type TaskSchedule struct {
	// Task is the task's name.
	Task string `json:"task"`
	// Cron is an expression as in a schedule.
	Cron string `json:"cron"`
	// Timezone defaults to UTC.
	Timezone string `json:"timezone,omitempty"`
	// Priority defaults to "normal".
	Priority string `json:"priority,omitempty"`
	// CatchUp is "last", "all" or "none". Only "all" sends a job while that of the previous tick has not started. The
	// default is the stored policy, or "last" for a new schedule. It needs brokers of 0.7.0 or later.
	CatchUp string `json:"catchUp,omitempty"`
	// NoOverlap makes each job wait until the previous one has ended. It needs brokers of 0.7.0 or later.
	NoOverlap bool `json:"noOverlap,omitempty"`
}

// DeclaredApp is the response to DeclareTaskApp.
type DeclaredApp struct {
	// Warnings say what the caller lacked the grants to update.
	Warnings []string `json:"warnings"`
	// PartitionSalt keeps the partitions of jobs from revealing the argument by which their task is limited. It is
	// empty unless the broker has an encryption key.
	PartitionSalt string `json:"partitionSalt"`
}

// DeclareTaskApp creates an app's queues and schedules. Most programs use package task instead of this and the next
// methods.
func (c *Client) DeclareTaskApp(ctx context.Context, app string, schedules ...TaskSchedule) (DeclaredApp, error) {
	request := struct {
		App       string         `json:"app"`
		Schedules []TaskSchedule `json:"schedules,omitempty"`
	}{app, schedules}

	var declared DeclaredApp
	err := c.sendTask(ctx, call{method: http.MethodPost, path: "/api/v1/tasks/declare"}, request, &declared)
	return declared, err
}

// DeclareApp is DeclareTaskApp for a caller that needs only the warnings.
func (c *Client) DeclareApp(ctx context.Context, app string, schedules ...TaskSchedule) (warnings []string, _ error) {
	declared, err := c.DeclareTaskApp(ctx, app, schedules...)
	return declared.Warnings, err
}

// UniqueJob is a job of which only one is unfinished at a time.
type UniqueJob struct {
	// Queue is one of an app's.
	Queue string `json:"queue"`
	// Key is optional.
	Key string `json:"key,omitempty"`
	// Headers must have waggle-task.
	Headers map[string]string `json:"headers"`
	// Payload defaults to an empty object.
	Payload json.RawMessage `json:"payload,omitempty"`
	// Unique is the value that the job holds until it ends.
	Unique string `json:"unique"`
	// TransactionID identifies the request. The default is random.
	TransactionID string `json:"transactionId"`
	// DelayMs delays the job.
	DelayMs int64 `json:"delayMs,omitempty"`
	// DebounceMs is a delay that each further submit begins again, with its own payload.
	DebounceMs int64 `json:"debounceMs,omitempty"`
}

// SubmitUnique sends the job, or returns the handle of the one that holds its value.
func (c *Client) SubmitUnique(ctx context.Context, job UniqueJob) (_ *JobHandle, duplicate bool, _ error) {
	job.TransactionID = cmp.Or(job.TransactionID, uuid.NewString())
	var response struct {
		Job       string `json:"job"`
		Duplicate bool   `json:"duplicate"`
	}
	k := call{method: http.MethodPost, path: "/api/v1/tasks/submit", key: job.Queue}
	if err := c.sendTask(ctx, k, job, &response); err != nil {
		return nil, false, err
	}

	handle, err := c.Job(response.Job)
	return handle, response.Duplicate, err
}

// CancelTask is JobHandle.Cancel for the job of a task. The subject that submitted it needs only the produce grant.
func (c *Client) CancelTask(ctx context.Context, job *JobHandle) (JobState, error) {
	return afterReplay(ctx, job, func(ctx context.Context, ref JobRef) (JobState, error) {
		var status JobStatus
		k := call{method: http.MethodPost, path: "/api/v1/tasks/cancel", key: ref.Queue}
		err := c.sendTask(ctx, k, map[string]string{"job": job.String()}, &status)
		return status.State, err
	})
}

// sendTask is sendJSON for the routes that brokers up to 0.5.0 lack.
func (c *Client) sendTask(ctx context.Context, k call, request, response any) error {
	return replaceMissingRoute(c.sendJSON(ctx, k, request, response), errNoTasks)
}

// replaceMissingRoute returns unsupported if the broker lacks the route, and otherwise err.
func replaceMissingRoute(err, unsupported error) error {
	if refused, ok := errors.AsType[*Error](err); ok && refused.Code == "no_such_route" {
		return unsupported
	}
	return err
}
