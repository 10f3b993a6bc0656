package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// LimitUse is the state of a limit, or of one value of its argument, over all priorities.
type LimitUse struct {
	// Name is as in LimitRef.
	Name string `json:"name"`
	// By names an argument. If it is set, the numbers apply to each of its values.
	By string `json:"by,omitempty"`
	// Value is a string as it is, and any other value as JSON. It is nil for all values, and if the text is unknown:
	// brokers store only those of overrides and holds, and need their encryption key to read them.
	Value *string `json:"value,omitempty"`
	// Concurrency is the most jobs that run at a time, with overrides, or 0.
	Concurrency int `json:"concurrency,omitempty"`
	// Rate is the most deliveries in Per, with overrides, or 0.
	Rate float64 `json:"rate,omitempty"`
	// Per and Burst are as in TaskLimit.
	Per   float64 `json:"per,omitempty"`
	Burst int     `json:"burst,omitempty"`
	// Declared has the numbers that the workers have stated.
	Declared LimitOverride `json:"declared"`
	// Override is what has been set for this value, or for all values. It is zero if there is none.
	Override LimitOverride `json:"override,omitzero"`
	// HeldUntil ends the hold that has been set likewise. It is zero if there is none, or it has ended.
	HeldUntil time.Time `json:"heldUntil,omitzero"`
	// Running counts the leased jobs, and Held the queued ones.
	Running int64 `json:"running"`
	Held    int64 `json:"held"`
	// HeldIsMinimum says that there may be more, because brokers have not read the task or the value of some jobs.
	HeldIsMinimum bool `json:"heldIsMinimum,omitempty"`
	// Reason is TaskOnHold, TaskAtConcurrency or TaskAtRate, if that would delay the next job.
	Reason TaskHold `json:"reason,omitempty"`
}

// LimitStatus describes a limit, with the counts of all its values.
type LimitStatus struct {
	LimitUse
	// Tasks is sorted. It is empty if only overrides are left of the limit.
	Tasks []string `json:"tasks"`
}

// LimitList has the limits of an app, and a page of their values.
type LimitList struct {
	// At is the database's time.
	At time.Time `json:"at"`
	// Limits is sorted by name. Every page repeats the declared ones.
	Limits []LimitStatus `json:"limits"`
	// Values has those with an override or a hold, in the order of their limits.
	Values []LimitUse `json:"values"`
	// Truncated says that more values may follow. NextAfter is then the After of the next page.
	Truncated bool   `json:"truncated"`
	NextAfter string `json:"nextAfter,omitempty"`
}

// LimitQuery selects limits.
type LimitQuery struct {
	// App is required. The error matches ErrNotFound if it does not exist.
	App string
	// Name selects one limit.
	Name string
	// Value selects one value, as in LimitUse. It is listed for each limit with an argument, even without an override.
	Value *string
	// After is the NextAfter of the previous page.
	After string
	// Limit is the most values of a page. The default is 100, and the maximum 1,000.
	Limit int
}

// Limits lists the limits of an app with their overrides and holds. It needs the inspect grant for all its queues.
func (a *Admin) Limits(ctx context.Context, q LimitQuery) (LimitList, error) {
	query := url.Values{"app": {q.App}}
	set(query, "name", q.Name)
	set(query, "after", q.After)
	if q.Value != nil {
		query.Set("value", *q.Value)
	}
	if q.Limit != 0 {
		query.Set("limit", strconv.Itoa(q.Limit))
	}

	var list LimitList
	k := call{method: http.MethodGet, path: "/api/v1/tasks/limits?" + query.Encode()}
	err := a.client.sendJSON(ctx, k, nil, &list)
	return list, replaceMissingRoute(err, errNoSharedLimits)
}
