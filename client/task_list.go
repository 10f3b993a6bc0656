package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

var errNoTaskControl = fmt.Errorf("listing and pausing tasks is %w: upgrade all brokers to 0.7.0 or later",
	ErrUnsupported)

// TaskHold is the reason for which a task's waiting jobs are not delivered. It is empty if there is none.
type TaskHold string

// The reasons. If several apply to the same jobs, the first one is reported.
const (
	// TaskPaused means that the task has been paused.
	TaskPaused TaskHold = "paused"
	// TaskNoWorker means that no connected worker receives the task.
	TaskNoWorker TaskHold = "no_worker"
	// TaskOnHold means that a limit has a hold, for all values of its argument or for one.
	TaskOnHold TaskHold = "on_hold"
	// TaskAtConcurrency means that as many jobs run as a limit allows, in all or for one value of its argument.
	TaskAtConcurrency TaskHold = "concurrency"
	// TaskAtRate means that jobs wait while the task has a rate limit and no other reason applies.
	TaskAtRate TaskHold = "rate"
)

// TaskRule is the short form of a TaskLimit.
type TaskRule struct {
	// Concurrency is the most jobs that run at a time, or 0.
	Concurrency int `json:"concurrency,omitempty"`
	// Rate is the most deliveries per second, or 0.
	Rate float64 `json:"rate,omitempty"`
	// By names an argument. If it is set, the limit applies to each of its values.
	By string `json:"by,omitempty"`
}

// TaskBacklog counts the unfinished jobs of a task.
type TaskBacklog struct {
	// Queued counts the jobs that are due and do not run, including those behind their key.
	Queued int64 `json:"queued"`
	// QueuedIsMinimum says that there may be more, because shared partitions have unread jobs.
	QueuedIsMinimum bool `json:"queuedIsMinimum"`
	// Running counts the leased jobs.
	Running int64 `json:"running"`
	// Retrying counts the jobs that wait for a retry or have snoozed. Jobs that were sent with a delay are not counted.
	Retrying int64 `json:"retrying"`
	// Failing counts those of the queued, running and retrying jobs with an attempt that failed or whose lease expired.
	Failing int64 `json:"failing,omitempty"`
	// MostFailures is the highest number of such attempts among them. Brokers before 0.8.0 report neither.
	MostFailures int `json:"mostFailures,omitempty"`
	// Suspended counts the jobs that sleep, or wait for a signal or a child. They are not queued.
	Suspended int64 `json:"suspended"`
	// SuspendedIsMinimum says that there may be more, because the count has stopped at 100,000 jobs of a queue.
	SuspendedIsMinimum bool `json:"suspendedIsMinimum"`
	// OldestQueuedAt is when the oldest queued job was sent, or became due again. It is zero if none is queued.
	OldestQueuedAt time.Time `json:"oldestQueuedAt,omitzero"`
	// Held is empty unless jobs are queued.
	Held TaskHold `json:"held,omitempty"`
	// HeldBy is the limit, or its value, that holds most of them. It is nil unless Held is the Reason of a limit, and
	// for brokers before 0.8.0.
	HeldBy *LimitUse `json:"heldBy,omitempty"`
}

// TaskFigures describe the jobs and attempts of a task that ended during some time. They are statistics: each broker
// stores its own at intervals.
type TaskFigures struct {
	// Completed counts the jobs that succeeded.
	Completed int64 `json:"completed"`
	// Failed counts the jobs that were dead-lettered or dropped.
	Failed int64 `json:"failed"`
	// FailedAttempts counts the attempts that failed or whose lease expired, whether or not a retry followed.
	FailedAttempts int64 `json:"failedAttempts"`
	// Timed counts the attempts whose duration is known. The durations are 0 if it is 0.
	Timed int64 `json:"timed"`
	// MedianMs is an estimate of their median duration.
	MedianMs float64 `json:"medianMs"`
	// P95Ms is an estimate of the 95th percentile.
	P95Ms float64 `json:"p95Ms"`
}

// TaskQueueStatus is the part of a task in one of its app's queues.
type TaskQueueStatus struct {
	// Queue is the queue's name.
	Queue string `json:"queue"`
	// Priority is "high", "normal" or "low".
	Priority string `json:"priority"`
	TaskBacklog
}

// TaskStatus describes a task. Its counts are the sums over the queues that the caller may inspect, and its Held is
// that of the highest priority that has one.
type TaskStatus struct {
	// App is the app's name.
	App string `json:"app"`
	// Task is the task's name.
	Task string `json:"task"`
	TaskBacklog
	TaskFigures
	// Workers counts the connected workers that have registered the task.
	Workers int `json:"workers"`
	// OlderWorkers counts the app's connected workers that have not registered, such as those of 0.6.0. They receive
	// every task.
	OlderWorkers int `json:"olderWorkers"`
	// Paused says that no job of the task is delivered.
	Paused bool `json:"paused"`
	// PartlyPaused says that it is paused, but not in all queues, as after one of them was deleted.
	PartlyPaused bool `json:"partlyPaused,omitempty"`
	// Limits are those that a worker has stated, without overrides.
	Limits []TaskLimit `json:"limits,omitempty"`
	// Limit is the first of them, with its rate per second. It is nil if the task has none.
	Limit *TaskRule `json:"limit,omitempty"`
	// Queues has the queues with unfinished jobs of the task, highest priority first.
	Queues []TaskQueueStatus `json:"queues"`
}

// TaskList is the tasks that have a worker, a limit, a pause, unfinished jobs or recent figures.
type TaskList struct {
	// At is the database's time.
	At time.Time `json:"at"`
	// Since is where the figures begin.
	Since time.Time `json:"since"`
	// Tasks is sorted by app and name.
	Tasks []TaskStatus `json:"tasks"`
	// Truncated says that there are more apps or tasks than one response holds.
	Truncated bool `json:"truncated"`
}

// TaskQuery selects tasks. Every field is optional.
type TaskQuery struct {
	// App selects one app. The error matches ErrNotFound if it does not exist.
	App string
	// Since is where the figures begin. The default is an hour ago, and they are kept for 7 days.
	Since time.Time
}

// Tasks lists tasks. It needs `waggle migrate finalize`: until then the error has the code migration_required.
func (a *Admin) Tasks(ctx context.Context, q TaskQuery) (TaskList, error) {
	query := url.Values{}
	set(query, "app", q.App)
	if !q.Since.IsZero() {
		query.Set("since", q.Since.UTC().Format(time.RFC3339))
	}

	var list TaskList
	err := a.sendTaskControl(ctx, call{method: http.MethodGet, path: "/api/v1/tasks?" + query.Encode()}, nil, &list)
	for i, task := range list.Tasks {
		if rule := task.Limit; rule != nil && task.Limits == nil { // a broker of 0.7.0
			list.Tasks[i].Limits = []TaskLimit{{Concurrency: rule.Concurrency, Rate: rule.Rate, By: rule.By}}
		}
	}
	return list, err
}

// TaskPoint has the figures of one bucket of time.
type TaskPoint struct {
	// At is the bucket's start.
	At time.Time `json:"at"`
	TaskFigures
}

// TaskActivity is a series of figures, for charts.
type TaskActivity struct {
	// At is the database's time.
	At time.Time `json:"at"`
	// Minutes is the length of a bucket.
	Minutes int `json:"minutes"`
	// Points has the buckets with activity, oldest first. The span has at most 100 buckets.
	Points []TaskPoint `json:"points"`
}

// TaskActivityQuery selects a series.
type TaskActivityQuery struct {
	// App is required.
	App string
	// Task selects one task. The default is all of the app's together.
	Task string
	// Span is the time before now, in whole minutes. The default is an hour, and the maximum 7 days.
	Span time.Duration
}

// TaskActivity returns the figures of a task or an app over time.
func (a *Admin) TaskActivity(ctx context.Context, q TaskActivityQuery) (TaskActivity, error) {
	query := url.Values{"app": {q.App}}
	set(query, "task", q.Task)
	if q.Span != 0 {
		query.Set("minutes", strconv.FormatInt(int64(q.Span/time.Minute), 10))
	}

	var activity TaskActivity
	k := call{method: http.MethodGet, path: "/api/v1/tasks/activity?" + query.Encode()}
	err := a.sendTaskControl(ctx, k, nil, &activity)
	return activity, err
}

// PauseTask stops the delivery of a task's jobs. Those that run continue. A task that the brokers know nothing of is
// paused too, with a warning. It needs the manage grant.
func (a *Admin) PauseTask(ctx context.Context, app, task string) (warnings []string, _ error) {
	return a.setTaskPaused(ctx, app, task, true)
}

// ResumeTask ends a pause.
func (a *Admin) ResumeTask(ctx context.Context, app, task string) (warnings []string, _ error) {
	return a.setTaskPaused(ctx, app, task, false)
}

func (a *Admin) setTaskPaused(ctx context.Context, app, task string, paused bool) ([]string, error) {
	request := struct {
		App    string `json:"app"`
		Task   string `json:"task"`
		Paused bool   `json:"paused"`
	}{app, task, paused}
	var response struct {
		Warnings []string `json:"warnings"`
	}
	err := a.sendTaskControl(ctx, call{method: http.MethodPost, path: "/api/v1/tasks/pause"}, request, &response)
	return response.Warnings, err
}

// sendTaskControl is sendJSON for the routes that brokers up to 0.6.0 lack.
func (a *Admin) sendTaskControl(ctx context.Context, k call, request, response any) error {
	return replaceMissingRoute(a.client.sendJSON(ctx, k, request, response), errNoTaskControl)
}
