package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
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
	// Limit replaces the stored one, and nil removes that. A change needs the manage grant.
	Limit *TaskRule `json:"limit,omitempty"`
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
// ErrUnsupported if the broker is older than 0.7.0, or a task has a limit before `waggle migrate finalize`.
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
	return result, replaceMissingRoute(err, errNoRegistration)
}
