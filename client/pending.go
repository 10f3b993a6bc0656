package client

import (
	"context"
	"net/http"
	"net/url"
)

// QueuePending is the unfinished work of a queue: that of the group that has most, or all messages if it has no group.
type QueuePending struct {
	// Group is that group, or empty.
	Group string `json:"group"`
	// Pending is the group's lag, and Processing the part of it that is leased.
	Pending    int64 `json:"pending"`
	Processing int64 `json:"processing"`
	// Partitions counts those of the queue.
	Partitions int64 `json:"partitions"`
}

// Pending measures one queue, or all if the name is empty.
func (a *Admin) Pending(ctx context.Context, queue string) (map[string]QueuePending, error) {
	query := url.Values{}
	set(query, "queue", queue)

	var got struct {
		Queues map[string]QueuePending `json:"queues"`
	}
	_, err := a.client.doJSON(ctx, call{method: http.MethodGet, path: "/api/v1/status/pending?" + query.Encode()}, &got)
	return got.Queues, err
}

// PausedQueues returns the names of the paused queues, and whether pop maintenance pauses all of them.
func (a *Admin) PausedQueues(ctx context.Context) (queues []string, all bool, err error) {
	var got struct {
		Queues     []string `json:"queues"`
		PopsPaused bool     `json:"popsPaused"`
	}
	_, err = a.client.doJSON(ctx, call{method: http.MethodGet, path: "/api/v1/status/paused"}, &got)
	return got.Queues, got.PopsPaused, err
}
