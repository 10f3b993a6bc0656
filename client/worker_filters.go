package client

import (
	"context"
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
}

// WorkerFilters returns the filters of a group and of its workers; group is empty for queue mode. The error matches
// ErrUnsupported with brokers up to 0.5.0.
func (c *Client) WorkerFilters(ctx context.Context, group, queue string) (WorkerFilters, error) {
	return c.callWorkerFilters(ctx, http.MethodGet, group, queue, nil)
}

// AnnounceFilter is WorkerFilters for a consumer, and then records the filter that it expects. It does not change the
// group. Package worker calls it by itself.
func (c *Client) AnnounceFilter(ctx context.Context, group, queue string, own GroupFilter) (WorkerFilters, error) {
	return c.callWorkerFilters(ctx, http.MethodPost, group, queue, own)
}

func (c *Client) callWorkerFilters(ctx context.Context, method, group, queue string, body any) (WorkerFilters, error) {
	query := url.Values{"queue": {queue}, "group": {group}}
	k := call{method: method, path: "/api/v1/resources/worker-filters?" + query.Encode(), key: queue}

	var filters WorkerFilters
	if err := c.sendJSON(ctx, k, body, &filters); err != nil {
		return WorkerFilters{}, explainMissingRoute("comparing the filters of workers", err)
	}
	if filters.Workers == nil {
		return WorkerFilters{}, fmt.Errorf("unexpected response to %s %s: check the URL and any proxy", method, k.path)
	}
	return filters, nil
}
