package client

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"time"

	"github.com/google/uuid"

	"waggle/client/internal/router"
	"waggle/fault"
	"waggle/internal/lib/jsonscan"
)

// Item is one message to push.
type Item struct {
	Queue string
	// Partition is empty for the default partition.
	Partition string
	// TransactionID de-duplicates within its partition. Empty means a fresh one for each call of Push, which repeats what it must by
	// itself. Who calls it again after an error has to give the ids, or some messages may be stored twice.
	TransactionID string
	// Payload is any JSON value; nil stands for null.
	Payload json.RawMessage
	// Bytes, unless nil, is a payload of any bytes and replaces Payload. JSON readers see it as {"base64":"..."}.
	Bytes []byte
	// Wire restores a received message; see Message.Item. With an Encoding, Payload is the message's Data.
	Wire *Wire
	// Key chooses the partition if Partition is empty: messages with the same key stay in order. Key, Headers and SchemaVersion are
	// omitted when zero.
	Key           string
	Headers       map[string]string
	SchemaVersion uint32
	// Delay postpones the delivery by up to 90 days; see WithDelay. The default is no delay.
	Delay time.Duration
	// DeliverAt postpones the delivery until a time. Set at most one of Delay and DeliverAt.
	DeliverAt time.Time

	// fromStream is set for the items of a Stream, which are spread by their transaction IDs; see spread.go.
	fromStream bool
}

// PushStatus is what became of an item.
type PushStatus string

// What a broker answers for an item. Buffered items are safe on the broker's disk and stored later.
const (
	Queued    PushStatus = "queued"
	Duplicate PushStatus = "duplicate"
	Buffered  PushStatus = "buffered"
	Failed    PushStatus = "failed"
	// Scheduled items have a delay, and are stored as timers.
	Scheduled PushStatus = "scheduled"
)

// PushResult stands at the same index as its item.
type PushResult struct {
	Index         int        `json:"index"`
	MessageID     string     `json:"message_id"`
	TransactionID string     `json:"transaction_id"`
	Queue         string     `json:"queueName"`
	Status        PushStatus `json:"status"`
	Error         string     `json:"error,omitempty"`
	// Offset is the position in the partition of a queued item, or of a duplicate's original.
	Offset int64 `json:"offset,omitempty"`
	// TimerKey names the timer of a delayed item, for Client.Timer and TimerCancel. Such an item has no Offset.
	TimerKey string `json:"timerKey,omitempty"`
	// Reason describes the failure if retrying cannot help, and is empty otherwise.
	Reason string `json:"reason,omitempty"`
	// Cause classifies the failure. It is fault.OutcomeUnknown if any attempt may have stored the item.
	Cause fault.Cause `json:"-"`
}

// Push stores items, those of one partition in the order given. The unit of commit is a partition, so that some may be stored and others
// not: then the error is a *NotStoredError, and the results say which. If an old broker stored a
// delayed item without its delay, the error is ErrDelayIgnored.
func (c *Client) Push(ctx context.Context, items []Item) ([]PushResult, error) {
	items = withPartitions(items)
	if c.config.Direct != nil && !hasDelay(items) {
		results, err := c.config.Direct.Push(ctx, items, true)
		return results, cmp.Or(err, notStored(results))
	}
	results, from, err := c.push(ctx, items)
	if err != nil {
		return nil, err
	}
	var left []int
	for i, r := range results {
		if r.Status == Failed && r.Reason == "" {
			left = append(left, i)
		}
	}
	if len(left) > 0 && c.router.HasAlternative(from) { // perhaps it is only this broker that has lost its database
		c.router.Failed(from, true, reasonNotStored)
		again := make([]Item, len(left))
		for k, i := range left {
			again[k] = items[i]
			again[k].TransactionID = results[i].TransactionID
		}
		repeated, _, err := c.push(ctx, again)
		for k, i := range left {
			switch {
			case err != nil: // the retry may have been applied
				results[i].Cause = fault.Cause{Reason: fault.OutcomeUnknown}
			case repeated[k].Status != Failed || results[i].Cause.Reason != fault.OutcomeUnknown:
				results[i], results[i].Index = repeated[k], i
			}
		}
	}
	return results, pushError(items, results)
}

func notStored(results []PushResult) error {
	var e *NotStoredError
	for _, r := range results {
		if r.Status != Failed {
			continue
		}
		if e == nil {
			e = &NotStoredError{Of: len(results), Reason: r.Reason, Cause: r.Cause}
		}
		if r.Cause.Reason == fault.OutcomeUnknown {
			e.Cause = r.Cause
		}
		e.Failed++
	}
	if e == nil {
		return nil
	}
	return e
}

// push makes one call, and also returns the broker that answered.
func (c *Client) push(ctx context.Context, items []Item) ([]PushResult, *router.Link, error) {
	key := ""
	if len(items) > 0 {
		key = items[0].Queue + "\x00" + items[0].Partition
	}
	got, err := c.sendPush(ctx, call{key: key}, items)
	if err != nil {
		return nil, nil, err
	}
	results, err := readPush(got, len(items), true)
	return results, got.from, err
}

func readPush(got *answer, items int, withIDs bool) ([]PushResult, error) {
	if got.compact {
		return readCompactPush(got.body, items, withIDs)
	}
	decoded := make([]wirePushResult, 0, items)
	if err := json.Unmarshal(got.body, &decoded); err != nil {
		return nil, fmt.Errorf("decode response to POST /api/v1/push: %w", err)
	}
	if len(decoded) != items {
		return nil, fmt.Errorf("push of %d items returned %d results", items, len(decoded))
	}
	results := make([]PushResult, items)
	for i := range decoded {
		results[i] = decoded[i].result(got.again)
	}
	return results, nil
}

// wirePushResult is a push result as brokers send it.
type wirePushResult struct {
	PushResult
	Code   string `json:"cause"`
	Detail string `json:"detail"`
}

func (w *wirePushResult) result(earlierResponseLost bool) PushResult {
	r := w.PushResult
	if r.Status != Failed {
		return r
	}
	r.Cause, r.Reason = fault.Cause{Reason: cmp.Or(w.Code, w.Reason), Detail: w.Detail}, ""
	if !fault.Retryable(r.Cause.Reason) {
		r.Reason = r.Cause.Error()
	}
	if earlierResponseLost {
		r.Cause = fault.Cause{Reason: fault.OutcomeUnknown}
	}
	return r
}

// appendPush writes the request by hand: encoding/json would parse and copy every payload once more.
func appendPush(dst []byte, items []Item) ([]byte, error) {
	size := 16
	for _, item := range items {
		size += 128 + len(item.Queue) + len(item.Partition) + len(item.TransactionID) + len(item.Payload)
	}
	if cap(dst) < size {
		dst = make([]byte, 0, size)
	}
	dst = append(dst, `{"items":[`...)
	for i, item := range items {
		if i > 0 {
			dst = append(dst, ',')
		}
		id := item.TransactionID
		if id == "" {
			fresh, err := uuid.NewV7()
			if err != nil {
				return nil, fmt.Errorf("generate transaction id: %w", err)
			}
			id = fresh.String()
		}
		var err error
		if dst, err = appendField(dst, `{"queue":`, item.Queue); err != nil {
			return nil, fmt.Errorf("encode queue of item %d: %w", i, err)
		}
		if item.Partition != "" {
			if dst, err = appendField(dst, `,"partition":`, item.Partition); err != nil {
				return nil, fmt.Errorf("encode partition of item %d: %w", i, err)
			}
		}
		if dst, err = appendField(dst, `,"transactionId":`, id); err != nil {
			return nil, fmt.Errorf("encode transaction id of item %d: %w", i, err)
		}
		if dst, err = appendMetadata(dst, &items[i]); err != nil {
			return nil, fmt.Errorf("encode item %d: %w", i, err)
		}
		dst = appendDelay(dst, &items[i])
		if dst, err = appendPayload(dst, &items[i], i); err != nil {
			return nil, err
		}
		dst = append(dst, '}')
	}
	return append(dst, `]}`...), nil
}

// appendPayload appends the payload and the wire object of the item at an index.
func appendPayload(dst []byte, item *Item, index int) ([]byte, error) {
	data, wire, err := item.jsonForm()
	if err != nil {
		return nil, fmt.Errorf("%w: item %d: %w", ErrInvalid, index, err)
	}
	if item.Payload != nil && !isValidJSON(data) {
		return nil, &InvalidPayloadError{Index: index}
	}

	dst = append(dst, `,"payload":`...)
	dst = append(dst, data...)
	if wire == nil {
		return dst, nil
	}

	encoded, err := json.Marshal(wire)
	if err != nil {
		return nil, fmt.Errorf("encode wire of item %d: %w", index, err)
	}
	dst = append(dst, `,"wire":`...)
	return append(dst, encoded...), nil
}

// isValidJSON tries the faster check first. It also limits the depth, which is for the broker to refuse.
func isValidJSON(data []byte) bool {
	return jsonscan.Check(data) == nil || jsontext.Value(data).IsValid(jsontext.AllowDuplicateNames(true))
}

// appendField refuses text that is no UTF-8: replaced bytes would silently name something else.
func appendField(dst []byte, field, text string) ([]byte, error) {
	return jsontext.AppendQuote(append(dst, field...), text)
}
