package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// GroupFilter selects the messages of a consumer group. The zero value selects all.
type GroupFilter struct {
	// Topics are patterns for the waggle-topic header.
	Topics []string `json:"topics"`
	// Filter is an expression, or empty.
	Filter string `json:"filter"`
}

// IsZero reports whether there are neither topics nor an expression.
func (f GroupFilter) IsZero() bool { return len(f.Topics) == 0 && f.Filter == "" }

// Equal ignores the order and repetitions of topics.
func (f GroupFilter) Equal(other GroupFilter) bool { return f.String() == other.String() }

// String describes the filter for a log.
func (f GroupFilter) String() string {
	if f.IsZero() {
		return "no filter"
	}

	var parts []string
	if len(f.Topics) > 0 {
		topics := slices.Compact(slices.Sorted(slices.Values(f.Topics)))
		parts = append(parts, fmt.Sprintf("topics %q", topics))
	}
	if f.Filter != "" {
		parts = append(parts, fmt.Sprintf("filter %q", f.Filter))
	}
	return strings.Join(parts, " and ")
}

// WorkerFilter is a filter that at least one worker has announced in the last 15 seconds.
type WorkerFilter struct {
	GroupFilter
	// Worker is the host name and process ID of one such worker.
	Worker string `json:"worker"`
	// SeenAt is when the announcement was last stored.
	SeenAt time.Time `json:"seenAt"`
}

// WorkerFilters compares a group's filter with what its workers expect.
type WorkerFilters struct {
	// Stored is the filter that applies to all consumers of the group.
	Stored GroupFilter `json:"stored"`
	// Workers has up to 16 different filters. It may be empty while there is no conflict.
	Workers []WorkerFilter `json:"workers"`
	// Joined is set in the response to JoinGroup.
	Joined bool `json:"joined,omitempty"`
}

// JoinOptions describe a consumer that joins a group.
type JoinOptions struct {
	// Replace stores the consumer's filter even if live consumers have another.
	Replace bool `json:"replace,omitempty"`
	// Mode selects where a new group starts: "all" or "new".
	Mode string `json:"subscriptionMode,omitempty"`
	// Delivery is the mode of a new group.
	Delivery DeliveryMode `json:"delivery,omitempty"`
}

// joinTimeout exceeds the time that a broker takes to look for live consumers.
const joinTimeout = 20 * time.Second

// JoinGroup stores a consumer's filter in its group, before its first pop. Package worker calls it by itself.
//
// The error matches ErrFilterConflict if a live consumer has another filter, which can take 6 s to find out. It matches
// ErrUnsupported with brokers up to 0.7.0.
func (c *Client) JoinGroup(ctx context.Context, group, queue string, own GroupFilter, options JoinOptions) error {
	if c.config.Direct != nil && c.router.Configured()[0].Base == DefaultURL {
		return fmt.Errorf("joining a group is %w: Config.Direct needs URLs for it", ErrUnsupported)
	}

	k := workerFiltersCall(http.MethodPost, group, queue)
	k.timeout = joinTimeout
	body := struct {
		GroupFilter
		Join JoinOptions `json:"join"`
	}{own, options}

	// Older brokers take the request for an announcement, which needs an existing group.
	var filters WorkerFilters
	err := c.sendJSON(ctx, k, body, &filters)
	if err == nil && !filters.Joined || errors.Is(err, ErrNotFound) {
		return fmt.Errorf("joining a group is %w: upgrade all brokers", ErrUnsupported)
	}
	if err != nil {
		return explainMissingRoute("joining a group", err)
	}
	return nil
}

// WorkerFilters returns the filters of a group and of its workers; group is empty for queue mode.
func (a *Admin) WorkerFilters(ctx context.Context, group, queue string) (WorkerFilters, error) {
	return a.client.callWorkerFilters(ctx, http.MethodGet, group, queue, nil)
}

// AnnounceFilter is WorkerFilters for a consumer, and then records the filter that it expects. It does not change the
// group. Package worker calls it by itself.
func (c *Client) AnnounceFilter(ctx context.Context, group, queue string, own GroupFilter) (WorkerFilters, error) {
	return c.callWorkerFilters(ctx, http.MethodPost, group, queue, own)
}

func workerFiltersCall(method, group, queue string) call {
	query := url.Values{"queue": {queue}, "group": {group}}
	return call{method: method, path: "/api/v1/resources/worker-filters?" + query.Encode(), key: queue}
}

func (c *Client) callWorkerFilters(ctx context.Context, method, group, queue string, body any) (WorkerFilters, error) {
	k := workerFiltersCall(method, group, queue)
	var filters WorkerFilters
	if err := c.sendJSON(ctx, k, body, &filters); err != nil {
		return WorkerFilters{}, explainMissingRoute("comparing the filters of workers", err)
	}
	if filters.Workers == nil {
		return WorkerFilters{}, fmt.Errorf("unexpected response to %s %s: check the URL and any proxy", method, k.path)
	}
	return filters, nil
}
