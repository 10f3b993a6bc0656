package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
)

var errNoRegistration = fmt.Errorf("routing and limiting tasks is %w: upgrade all brokers to 0.7.0 or later, "+
	"then run `waggle migrate finalize`", ErrUnsupported)

// TaskRegistration says which tasks of an app a worker runs.
type TaskRegistration struct {
	// App has been declared.
	App string `json:"app"`
	// Worker is a random ID of up to 64 bytes.
	Worker string `json:"worker"`
	// Tasks has at most 1,000 entries.
	Tasks []RegisteredTask `json:"tasks"`
	// Renew is set in all of a worker's calls but the first. They store limits only for tasks that the brokers do not
	// know.
	Renew bool `json:"renew,omitempty"`
	// Stopped ends the registration. The limits stay.
	Stopped bool `json:"stopped,omitempty"`
	// ScheduleDigests names the tasks whose schedules the worker declares, as PopRequest.TaskDigests does, or is
	// "------" for none. Brokers pause a schedule that no live worker declares. If it is empty, they pause nothing.
	ScheduleDigests string `json:"-"`
}

// RegisteredTask is one task of a worker.
type RegisteredTask struct {
	// Name is the task's name.
	Name string `json:"name"`
	// Limit is the short form of one unnamed limit, and the only one that brokers of 0.7.0 read.
	Limit *TaskRule `json:"limit,omitempty"`
	// Limits has at most four entries, and excludes Limit. Either replaces the stored limits, which are removed if the
	// task has neither. A change needs the manage grant.
	Limits []TaskLimit `json:"limits,omitempty"`
}

// TaskRegistrationResult is the response to a TaskRegistration.
type TaskRegistrationResult struct {
	// Routed is false until `waggle migrate finalize`. The worker then receives every task.
	Routed bool `json:"routed"`
	// Warnings name the limits that were not stored.
	Warnings []string `json:"warnings"`
	// RenewMs is the time until the next call is due.
	RenewMs int64 `json:"renewMs"`
}

// RegisterTasks states a worker's tasks and their limits. Package task calls it for its workers. The error matches
// ErrUnsupported if the brokers are too old for the request, or its limits need `waggle migrate finalize`.
func (c *Client) RegisterTasks(ctx context.Context, r TaskRegistration) (TaskRegistrationResult, error) {
	if r.Tasks == nil {
		r.Tasks = []RegisteredTask{}
	}

	path := "/api/v1/tasks/register"
	if r.ScheduleDigests != "" { // brokers of 0.7.0 would refuse it in the body
		path += "?scheduleDigests=" + url.QueryEscape(r.ScheduleDigests)
	}

	var result TaskRegistrationResult
	err := c.sendJSON(ctx, call{method: http.MethodPost, path: path}, r, &result)
	if refusesLimits(err) {
		return result, errNoSharedLimits
	}
	return result, replaceMissingRoute(err, errNoRegistration)
}

// refusesLimits reports whether a broker of 0.7.0 has taken RegisteredTask.Limits for an unknown field.
func refusesLimits(err error) bool {
	refused, ok := errors.AsType[*Error](err)
	return ok && strings.Contains(refused.Message, `"limits" is not a field of a task`)
}
