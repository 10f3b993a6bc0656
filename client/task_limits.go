package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

var errNoSharedLimits = fmt.Errorf("shared limits are %w: upgrade all brokers to 0.8.0 or later, "+
	"then run `waggle migrate finalize`", ErrUnsupported)

// TaskLimit is a budget for jobs, over all priorities of an app. It needs Concurrency, Rate or both.
type TaskLimit struct {
	// Name is the same for all tasks that share the budget. It is empty for a task's own.
	Name string `json:"name,omitempty"`
	// Concurrency is the most jobs that run at a time, or 0.
	Concurrency int `json:"concurrency,omitempty"`
	// Rate is the most deliveries in Per, or 0.
	Rate float64 `json:"rate,omitempty"`
	// Per is in seconds. The default is 1.
	Per float64 `json:"per,omitempty"`
	// Burst is how many deliveries can be saved up. The default is those of one second, and at least one.
	Burst int `json:"burst,omitempty"`
	// By names an argument. If it is set, the limit applies to each of its values.
	By string `json:"by,omitempty"`
	// Default is the value of the task's jobs that omit that argument. Nil stands for null.
	Default json.RawMessage `json:"default,omitempty"`
}

// LimitRef selects a limit, or one value of its argument.
type LimitRef struct {
	// App is the app's name.
	App string `json:"app"`
	// Name is that of a named limit. A task's own limits are called TASK, TASK#2 and so on.
	Name string `json:"name"`
	// Value is JSON of up to 1,024 bytes, and nil selects all values. A number and its text are the same value.
	Value json.RawMessage `json:"value,omitempty"`
}

// LimitOverride replaces declared numbers. It needs at least one, and one that is 0 keeps its earlier override.
type LimitOverride struct {
	// Concurrency is the most jobs that run at a time.
	Concurrency int `json:"concurrency,omitempty"`
	// Rate is the most deliveries in the limit's Per.
	Rate float64 `json:"rate,omitempty"`
}

// SetLimit overrides a limit's numbers until ResetLimit. A value's override goes before that for all values. It needs
// the manage grant. The error matches ErrNotFound if no worker has declared the limit.
func (c *Client) SetLimit(ctx context.Context, limit LimitRef, override LimitOverride) error {
	request := struct {
		LimitRef
		LimitOverride
	}{limit, override}
	return c.sendLimit(ctx, "set", request, &struct{}{})
}

// ResetLimit removes the override and the hold of one value, or those for all values, and reports whether there was
// one. It needs the manage grant.
func (c *Client) ResetLimit(ctx context.Context, limit LimitRef) (removed bool, _ error) {
	var response struct {
		Removed bool `json:"removed"`
	}
	err := c.sendLimit(ctx, "reset", limit, &response)
	return response.Removed, err
}

// HoldLimit stops new starts for up to 7 days, and returns when the hold ends. It never shortens an earlier hold. It
// needs the consume grant.
func (c *Client) HoldLimit(ctx context.Context, limit LimitRef, duration time.Duration) (until time.Time, _ error) {
	if duration < 0 {
		return time.Time{}, fmt.Errorf("%w: the duration of a hold must be from 0 to 7 days", ErrInvalid)
	}

	request := struct {
		LimitRef
		DurationMs int64 `json:"durationMs"`
	}{limit, duration.Milliseconds()}
	if duration%time.Millisecond != 0 {
		request.DurationMs++
	}

	var response struct {
		HeldUntil time.Time `json:"heldUntil"`
	}
	err := c.sendLimit(ctx, "hold", request, &response)
	return response.HeldUntil, err
}

func (c *Client) sendLimit(ctx context.Context, action string, request, response any) error {
	k := call{method: http.MethodPost, path: "/api/v1/tasks/limits/" + action}
	return replaceMissingRoute(c.sendJSON(ctx, k, request, response), errNoSharedLimits)
}
