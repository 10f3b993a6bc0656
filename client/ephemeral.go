package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"time"
)

const ephemeralPath = "/api/v1/ephemeral/"

// EphemeralQueue is an in-memory queue. Its messages are lost when a broker starts or stops.
type EphemeralQueue struct {
	client *Client
	name   string
}

// Ephemeral returns a handle. The queue is created by its first use.
func (c *Client) Ephemeral(queue string) EphemeralQueue { return EphemeralQueue{c, queue} }

// EphemeralMessage is a delivery.
type EphemeralMessage struct {
	ID        string          `json:"id,omitempty"`
	Partition string          `json:"partition,omitempty"`
	Attempts  int             `json:"attempts,omitempty"`
	Payload   json.RawMessage `json:"payload"`
}

// EphemeralOptions configure a queue. A zero field selects its default; see docs/guides/ephemeral.md.
type EphemeralOptions struct {
	MaxBytes     int64  `json:"maxBytes,omitempty"`
	MaxLength    int64  `json:"maxLength,omitempty"`
	Policy       string `json:"policy,omitempty"`
	TTLSeconds   int64  `json:"ttlSeconds,omitempty"`
	LeaseSeconds int64  `json:"leaseSeconds,omitempty"`
	RetryLimit   int    `json:"retryLimit,omitempty"`
	WindowBuffer struct {
		Millis int64 `json:"ms"`
		Count  int   `json:"count"`
	} `json:"windowBuffer"`
}

type ephemeralBody struct {
	Queue     string              `json:"queue"`
	Partition string              `json:"partition,omitempty"`
	Group     string              `json:"group,omitempty"`
	Messages  []EphemeralMessage  `json:"messages,omitzero"`
	Acks      []map[string]string `json:"acks,omitzero"`
	Options   *EphemeralOptions   `json:"options,omitempty"`
}

func (q EphemeralQueue) post(ctx context.Context, action string, body ephemeralBody, response any) error {
	body.Queue = q.name
	return q.client.sendJSON(ctx, call{method: http.MethodPost, path: ephemeralPath + action, key: q.name, once: action == "push"}, body, response)
}

// Push appends up to 10,000 payloads, all or none. An empty partition selects the default one.
func (q EphemeralQueue) Push(ctx context.Context, partition string, payloads ...json.RawMessage) error {
	messages := make([]EphemeralMessage, len(payloads))
	for i, payload := range payloads {
		messages[i].Payload = payload
	}
	return q.post(ctx, "push", ephemeralBody{Partition: partition, Messages: messages}, &struct{}{})
}

// EphemeralPop selects messages. An empty Partition means all, and Batch defaults to 1. Wait is the timeout of a long poll.
type EphemeralPop struct {
	Partition, Group string
	Batch            int
	Wait             time.Duration
	AutoAck          bool
}

// Pop leases messages.
func (q EphemeralQueue) Pop(ctx context.Context, r EphemeralPop) ([]EphemeralMessage, error) {
	names := url.Values{"queue": {q.name}, "partition": {r.Partition}, "group": {r.Group}}.Encode()
	path := fmt.Sprintf("%spop?%s&batch=%d&autoAck=%t&wait=true&timeout=%d", ephemeralPath, names, r.Batch, r.AutoAck, r.Wait.Milliseconds())
	var response struct{ Messages []EphemeralMessage }
	_, err := q.client.doJSON(ctx, call{method: http.MethodGet, path: path, key: q.name, once: r.AutoAck, timeout: r.Wait + q.client.config.Timeout}, &response)
	return response.Messages, err
}

// Ack ends leases with Completed, AckFailed or Retry. Each outcome is acked, redelivered, stale or unknown.
func (q EphemeralQueue) Ack(ctx context.Context, group string, status AckStatus, ids ...string) (outcomes []string, err error) {
	acks := make([]map[string]string, len(ids))
	for i, id := range ids {
		acks[i] = map[string]string{"id": id, "status": string(status)}
	}
	var response struct{ Results []struct{ Outcome string } }
	err = q.post(ctx, "ack", ephemeralBody{Group: group, Acks: acks}, &response)
	for _, r := range response.Results {
		outcomes = append(outcomes, r.Outcome)
	}
	return outcomes, err
}

// Configure replaces the options. They survive restarts.
func (q EphemeralQueue) Configure(ctx context.Context, options EphemeralOptions) error {
	return q.post(ctx, "configure", ephemeralBody{Options: &options}, &struct{}{})
}

// Reset drops all messages and returns how many were unconsumed.
func (q EphemeralQueue) Reset(ctx context.Context) (int64, error) {
	var response struct{ Dropped int64 }
	err := q.post(ctx, "reset", ephemeralBody{}, &response)
	return response.Dropped, err
}

// Delete drops the messages and options, and reports whether the queue existed.
func (q EphemeralQueue) Delete(ctx context.Context) (bool, error) {
	var response struct{ Deleted bool }
	_, err := q.client.doJSON(ctx, call{method: http.MethodDelete, path: ephemeralPath + "queue/" + url.PathEscape(q.name)}, &response)
	return response.Deleted, err
}

// Depth counts the messages that a group has not finished. An empty group means the slowest.
func (q EphemeralQueue) Depth(ctx context.Context, group string) (int64, error) {
	var response struct{ Pending int64 }
	path := ephemeralPath + "queues/" + url.PathEscape(q.name) + "/depth?group=" + url.QueryEscape(group)
	_, err := q.client.doJSON(ctx, call{method: http.MethodGet, path: path}, &response)
	return response.Pending, err
}

// EphemeralSummary describes a queue across all brokers. Tier is declared or implicit. Drops has the keys bounds, ttl and retry.
type EphemeralSummary struct {
	Queue      string           `json:"queue"`
	Tier       string           `json:"tier"`
	Depth      int64            `json:"depth"`
	Bytes      int64            `json:"bytes"`
	Partitions int64            `json:"partitions"`
	Groups     int64            `json:"groups"`
	Drops      map[string]int64 `json:"drops"`
	Options    EphemeralOptions `json:"options"`
}

// EphemeralQueues lists the ephemeral queues.
func (a *Admin) EphemeralQueues(ctx context.Context) ([]EphemeralSummary, error) {
	var response struct{ Queues []EphemeralSummary }
	_, err := a.client.doJSON(ctx, call{method: http.MethodGet, path: ephemeralPath + "queues"}, &response)
	return response.Queues, err
}
