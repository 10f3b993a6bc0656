package client

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"waggle/internal/domain/taskinfo"
)

var errNoJobList = fmt.Errorf("job lists are %w: upgrade all brokers to 0.7.0 or later", ErrUnsupported)

// The values of JobQuery.State that are not states of a job.
const (
	// JobsQueued selects JobUnread, JobReady and JobBehindKey.
	JobsQueued JobState = "queued"
	// JobsRunning selects JobLeased.
	JobsRunning JobState = "running"
	// JobsFailed selects JobDeadLettered.
	JobsFailed JobState = "failed"
	// JobsFailing selects the jobs that TaskBacklog.Failing counts. Brokers before 0.8.0 refuse it.
	JobsFailing JobState = "failing"
)

// JobQuery selects jobs of tasks. A job must match every field that is set.
type JobQuery struct {
	// App selects one app. The default is all apps, which brokers before 0.8.0 refuse.
	App string
	// Task selects one task.
	Task string
	// State is the state of a job, or JobsQueued, JobsRunning, JobsFailing or JobsFailed.
	State JobState
	// Tags selects the jobs that have all of these. Spaces around a name or a value do not count.
	Tags map[string]string
	// Contains is text in the JSON of the arguments.
	Contains string
	// Since selects the jobs that were created at or after this time.
	// With the State JobsFailed or JobDeadLettered, it selects those that have failed since.
	Since time.Time
	// After is the NextAfter of the previous page.
	After string
	// Limit defaults to 100, and is at most 1,000.
	Limit int
}

// JobDetails is what the message of a task's job says.
type JobDetails struct {
	// Task is the task's name.
	Task string `json:"task"`
	// Arguments is JSON null if ArgumentsOmitted is set.
	Arguments json.RawMessage `json:"arguments"`
	// ArgumentsOmitted says that they cannot be read, or exceed 4 KiB in a list or 64 KiB in a status.
	ArgumentsOmitted bool `json:"argumentsOmitted,omitempty"`
	// Tags may be empty.
	Tags map[string]string `json:"tags"`
	// Flow is the ID of the job's flow, if it has one.
	Flow string `json:"flow,omitempty"`
}

// ListedJob is a row of a job list.
type ListedJob struct {
	// Job is the string of its handle, for Client.Job.
	Job string `json:"job"`
	// ID is its message ID.
	ID string `json:"id"`
	// Queue is one of its app's three.
	Queue string `json:"queue"`
	// Priority is "high", "normal" or "low".
	Priority string `json:"priority"`
	// State is where the job stands.
	State JobState `json:"state"`
	// CreatedAt is when it was appended to its queue or, while it is delayed, when it was submitted.
	CreatedAt time.Time `json:"createdAt"`
	JobDetails
	// Key is empty for a job without one.
	Key string `json:"key,omitempty"`
	// Attempt counts its deliveries, if that is known.
	Attempt int `json:"attempt,omitempty"`
	// DueAt is the end of the delay, the lease or the retry delay, the deadline of a suspended job, or zero.
	DueAt time.Time `json:"dueAt,omitzero"`
	// LastError is from its last failed attempt, or from the timer of a delayed job.
	LastError string `json:"lastError,omitempty"`
}

// ListJobs returns one page of jobs: delayed and suspended ones by due time, then the others newest first.
// Each request is a bounded scan, so a truncated page can be short or empty.
func (c *Client) ListJobs(ctx context.Context, q JobQuery) (Page[ListedJob], error) {
	var page Page[ListedJob]
	query, err := q.values()
	if err != nil {
		return page, err
	}

	err = c.sendJSON(ctx, call{method: http.MethodGet, path: "/api/v1/tasks/jobs?" + query.Encode()}, nil, &page)
	return page, replaceMissingRoute(err, errNoJobList)
}

func (q JobQuery) values() (url.Values, error) {
	query := url.Values{}
	set(query, "app", q.App)
	set(query, "task", q.Task)
	set(query, "state", string(q.State))
	set(query, "contains", q.Contains)
	set(query, "after", q.After)
	if !q.Since.IsZero() {
		query.Set("since", q.Since.UTC().Format(time.RFC3339Nano))
	}
	if q.Limit != 0 {
		query.Set("limit", strconv.Itoa(q.Limit))
	}

	for _, name := range slices.Sorted(maps.Keys(q.Tags)) {
		if err := taskinfo.CheckTag(name, q.Tags[name]); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
		}
		query.Add("tag", name+"="+q.Tags[name])
	}
	return query, nil
}
