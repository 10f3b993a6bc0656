package client

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"time"

	"github.com/google/uuid"
)

// TimerMessage is what a timer delivers. A timer is identified by Queue and TimerKey.
type TimerMessage struct {
	Queue         string `json:"queue"`
	TimerKey      string `json:"timerKey"`
	Partition     string `json:"partition,omitempty"`
	TransactionID string `json:"txn,omitempty"`
	// Payload is JSON, compressed if PayloadZstd is set.
	Payload       []byte            `json:"payload,omitempty"`
	PayloadZstd   bool              `json:"payloadZstd,omitempty"`
	Key           string            `json:"key,omitempty"`
	Headers       map[string]string `json:"headers,omitempty"`
	SchemaVersion uint32            `json:"schemaVersion,omitempty"`
	// Wire is that of the message. With an Encoding, Payload is the JSON that shows the bytes.
	Wire *Wire `json:"wire,omitempty"`
}

// TimerOp schedules or cancels a timer. TimerAfter, TimerAt and TimerCancel build one.
type TimerOp struct {
	Op string `json:"op"`
	TimerMessage
	DelayMs   *int64    `json:"delayMs,omitempty"`
	DeliverAt time.Time `json:"deliverAt,omitzero"`

	// invalid is why the item of TimerAt cannot be sent.
	invalid error
}

// TimerAt delivers the item at a time, at most 90 days ahead. It replaces the queue's timer with the same key. An empty key selects the
// item's transaction ID, which is generated if it is empty too. The item's own Delay and DeliverAt are not used.
// The result shares no memory with the item.
func TimerAt(timerKey string, at time.Time, item Item) TimerOp {
	item.detach()
	id := cmp.Or(item.TransactionID, uuid.NewString())
	data, wire, err := item.jsonForm()
	return TimerOp{Op: "schedule", DeliverAt: at, invalid: err, TimerMessage: TimerMessage{
		Queue:         item.Queue,
		TimerKey:      cmp.Or(timerKey, id),
		Partition:     item.partition(),
		TransactionID: id,
		Payload:       data,
		Wire:          wire,
		Key:           item.Key,
		Headers:       item.Headers,
		SchemaVersion: item.SchemaVersion,
	}}
}

// TimerAfter is TimerAt with a delay, measured by the database's clock.
func TimerAfter(timerKey string, delay time.Duration, item Item) TimerOp {
	o := TimerAt(timerKey, time.Time{}, item)
	o.DelayMs = new(int64(math.Ceil(float64(delay) / float64(time.Millisecond))))
	return o
}

// TimerCancel removes a timer that has not fired.
func TimerCancel(queue, timerKey string) TimerOp {
	return TimerOp{Op: "cancel", TimerMessage: TimerMessage{Queue: queue, TimerKey: timerKey}}
}

// TimerResult is the outcome of the operation at the same index.
type TimerResult struct {
	// Status is scheduled, rescheduled or cancelled if OK, and otherwise absent.
	OK            bool      `json:"ok"`
	Status        string    `json:"status"`
	TimerKey      string    `json:"timerKey"`
	TransactionID string    `json:"txn"`
	MessageID     string    `json:"messageId"`
	DeliverAt     time.Time `json:"deliverAt,omitzero"`
}

// Timers runs up to 256 operations atomically. It is not retried once it may have been applied, because scheduling a timer that has
// fired meanwhile delivers it again. The error is then ErrOutcomeUnknown.
func (c *Client) Timers(ctx context.Context, operations ...TimerOp) ([]TimerResult, error) {
	if len(operations) == 0 {
		return nil, nil
	}
	if err := c.checkTimers(ctx, operations); err != nil {
		return nil, err
	}

	var response struct{ Results []TimerResult }
	k := call{method: http.MethodPost, path: "/api/v1/timers", key: operations[0].Queue, once: true}
	err := c.sendJSON(ctx, k, operations, &response)
	if err == nil && len(response.Results) != len(operations) {
		return nil, fmt.Errorf("%d timer operations returned %d results", len(operations), len(response.Results))
	}
	return response.Results, err
}

// checkTimers refuses operations that a broker would store as something else.
func (c *Client) checkTimers(ctx context.Context, operations []TimerOp) error {
	for i := range operations {
		if err := operations[i].invalid; err != nil {
			return fmt.Errorf("%w: timer operation %d: %w", ErrInvalid, i, err)
		}
		if operations[i].Wire == nil {
			continue
		}
		if err := c.requireWire(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Timer is a timer that has not fired.
type Timer struct {
	TimerMessage
	MessageID string    `json:"messageId"`
	DeliverAt time.Time `json:"deliverAt"`
	Attempts  int       `json:"attempts"`
	LastError string    `json:"lastError,omitempty"`
	// Dead is set after five permanent failures. Scheduling the timer again revives it.
	Dead bool `json:"dead"`
}

// Reschedule returns the operation that schedules the timer again for its original time. It revives a dead timer.
func (t *Timer) Reschedule() TimerOp {
	return TimerOp{Op: "reschedule", TimerMessage: t.TimerMessage, DeliverAt: t.DeliverAt}
}

// Timer returns nil if the timer has fired, was cancelled or never existed.
func (c *Client) Timer(ctx context.Context, queue, timerKey string) (*Timer, error) {
	var response struct {
		Timer
		Found bool
	}
	_, err := c.doJSON(ctx, call{method: http.MethodGet, path: timersPath(queue) + "/" + url.PathEscape(timerKey)}, &response)
	if !response.Found {
		return nil, err
	}
	return &response.Timer, err
}

// ListTimers returns a page of a queue's timers by key, without payloads. limit defaults to 100 and is at most 1,000.
func (c *Client) ListTimers(ctx context.Context, queue, after string, limit int) (Page[Timer], error) {
	return c.listTimers(ctx, queue, after, limit, "")
}

// ListDeadTimers is ListTimers for the dead ones.
func (c *Client) ListDeadTimers(ctx context.Context, queue, after string, limit int) (Page[Timer], error) {
	return c.listTimers(ctx, queue, after, limit, "&state=dead")
}

func (c *Client) listTimers(ctx context.Context, queue, after string, limit int, filter string) (page Page[Timer], err error) {
	path := fmt.Sprintf("%s?after=%s&limit=%d%s", timersPath(queue), url.QueryEscape(after), cmp.Or(limit, 100), filter)
	_, err = c.doJSON(ctx, call{method: http.MethodGet, path: path}, &page)
	return page, err
}

// TimerQueue is a queue that has timers. Timers includes the dead ones.
type TimerQueue struct {
	Queue  string `json:"queue"`
	Timers int64  `json:"timers"`
	Dead   int64  `json:"dead"`
}

// TimerQueues is a page of queues. Dead covers all queues. Every count stops at MaxCount.
type TimerQueues struct {
	Page[TimerQueue]
	Dead     int64 `json:"dead"`
	MaxCount int64 `json:"maxCount"`
}

// TimerQueues lists the queues that have timers, by name. limit defaults to 100, which is also the maximum.
func (a *Admin) TimerQueues(ctx context.Context, after string, limit int) (queues TimerQueues, err error) {
	path := fmt.Sprintf("/api/v1/resources/timers?after=%s&limit=%d", url.QueryEscape(after), cmp.Or(limit, 100))
	_, err = a.client.doJSON(ctx, call{method: http.MethodGet, path: path}, &queues)
	return queues, err
}

// CountTimers counts a queue's timers whose keys have a non-empty prefix.
func (c *Client) CountTimers(ctx context.Context, queue, prefix string) (int64, error) {
	var response struct{ Count int64 }
	_, err := c.doJSON(ctx, call{method: http.MethodGet, path: timersPath(queue) + "?mode=count&prefix=" + url.QueryEscape(prefix)}, &response)
	return response.Count, err
}

func timersPath(queue string) string { return "/api/v1/timers/" + url.PathEscape(queue) }
