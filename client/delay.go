package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// ErrDelayIgnored means that a broker of release 0.3.0 or earlier accepted a delayed message and ignored the delay. The
// message is stored and is delivered at once, so do not send it again. The error also matches ErrUnsupported.
var ErrDelayIgnored = fmt.Errorf("the message was stored for immediate delivery: a delay is %w", errBrokerTooOld)

// WithDelay delivers the message after a delay of up to 90 days, measured by the database's clock. It replaces an
// earlier WithDelay or WithDeliverAt, and a delay of 0 sends the message at once.
//
// A delayed message waits as a timer and is never spooled. A retry with its transaction ID is a duplicate until it has
// been delivered, and for the queue's deduplication window after that.
func WithDelay(delay time.Duration) SendOption {
	return func(i *Item) { i.Delay, i.DeliverAt = delay, time.Time{} }
}

// WithDeliverAt is WithDelay for a point in time. A past time delivers the message without waiting.
func WithDeliverAt(at time.Time) SendOption {
	return func(i *Item) { i.Delay, i.DeliverAt = 0, at }
}

// SupportsDelay reports whether the cluster takes delayed messages: its database is finalized, so that no broker can
// ignore a delay. It stores nothing, and needs only the right to push.
func (c *Client) SupportsDelay(ctx context.Context) (bool, error) {
	got, err := c.pushNothing(ctx)
	if err != nil {
		return false, err
	}
	return got.takesDelay, nil
}

// pushNothing makes a push without items. The headers of its response say what the cluster can store.
func (c *Client) pushNothing(ctx context.Context) (*answer, error) {
	return c.do(ctx, call{method: http.MethodPost, path: "/api/v1/push", body: []byte(`{"items":[]}`)})
}

func (i *Item) isDelayed() bool { return i.Delay != 0 || !i.DeliverAt.IsZero() }

func hasDelay(items []Item) bool {
	for i := range items {
		if items[i].isDelayed() {
			return true
		}
	}
	return false
}

// delayMillis rounds up, so that a message is never early.
func (i *Item) delayMillis() int64 {
	millis := i.Delay.Milliseconds()
	if i.Delay%time.Millisecond > 0 {
		millis++
	}
	return millis
}

// appendDelay appends the item's time fields. The broker refuses an item that has both.
func appendDelay(dst []byte, item *Item) []byte {
	if item.Delay != 0 {
		dst = strconv.AppendInt(append(dst, `,"delayMs":`...), item.delayMillis(), 10)
	}

	if !item.DeliverAt.IsZero() {
		dst = append(dst, `,"deliverAt":"`...)
		dst = item.DeliverAt.UTC().AppendFormat(dst, time.RFC3339Nano)
		dst = append(dst, '"')
	}
	return dst
}

// delayIgnored reports whether a broker accepted one of the delayed items without naming its timer. That includes a
// duplicate, whose original may be an earlier attempt on such a broker.
func delayIgnored(items []Item, results []PushResult) bool {
	for i := range items {
		if items[i].isDelayed() && results[i].Status != Failed && results[i].TimerKey == "" {
			return true
		}
	}
	return false
}

// pushError returns the error of a push that has results.
func pushError(items []Item, results []PushResult) error {
	if delayIgnored(items, results) {
		return errors.Join(ErrDelayIgnored, notStored(results))
	}
	return notStored(results)
}
