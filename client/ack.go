package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

// AckStatus is what a consumer says of a message.
type AckStatus string

// The statuses of an acknowledgement. Failed charges the retry budget, Retry does not, DLQ dead-letters at once.
const (
	Completed  AckStatus = "completed"
	AckFailed  AckStatus = "failed"
	Retry      AckStatus = "retry"
	DeadLetter AckStatus = "dlq"
)

// Ack names a message by partition and transaction id.
type Ack struct {
	TransactionID string    `json:"transactionId"`
	PartitionID   string    `json:"partitionId"`
	Status        AckStatus `json:"status"`
	// LeaseID is empty for an ack that is not checked against a lease.
	LeaseID string `json:"leaseId,omitempty"`
	// Error is the reason of a failure; it ends up in the dead letter.
	Error string `json:"error,omitempty"`
	// DelayMs, if not nil, replaces the queue's back-off after AckFailed or Retry. The maximum is 24 hours.
	DelayMs *int64 `json:"delayMs,omitempty"`
	// PreferQueueBackoff, with AckFailed, applies DelayMs only if the queue has no retryBackoffMs.
	PreferQueueBackoff bool `json:"preferQueueBackoff,omitempty"`
	// RetryLimit, if not nil, replaces the queue's retryLimit for AckFailed. Partition delivery ignores it.
	RetryLimit *int `json:"retryLimit,omitempty"`
	// Sequential, on a negative ack, says that the later messages of the lease were not started. Their delivery does not count as an
	// attempt, and retryLimit counts per message.
	Sequential bool `json:"sequential,omitempty"`
	// Offset, if not nil, selects among messages with the same transaction ID. Message.Ack sets it with PerKey and
	// PerMessage delivery. Partition delivery ignores it.
	Offset *int64 `json:"offset,omitempty"`
	// Result, if not nil, is JSON of at most 4 MiB for the job's status. It is stored if the ack has the LeaseID and
	// settles the job, and the group has HistorySeconds. A larger one fails the whole request. So does one over 64 KiB
	// before release 0.8.0 and `waggle migrate finalize`.
	Result *json.RawMessage `json:"result,omitempty"`

	// base is the name of the link to the broker that gave the lease, if known.
	base string
	// nothingWaits is that of its PopAnswer.
	nothingWaits bool
}

// AckResult stands at the same index as its ack.
type AckResult struct {
	Index         int    `json:"index"`
	TransactionID string `json:"transactionId"`
	Success       bool   `json:"success"`
	Error         string `json:"error"`
	LeaseReleased bool   `json:"leaseReleased"`
	DLQ           bool   `json:"dlq"`
	Noop          bool   `json:"noop"`
	// Reason is set if the broker could not process the ack; package fault lists the values. Detail is an optional description.
	Reason string `json:"reason,omitempty"`
	Detail string `json:"detail,omitempty"`
	// Doubtful says of a refusal that an earlier try, whose answer was lost, may have acknowledged the message.
	Doubtful bool `json:"-"`
	// ResultDropped says of an ack with a Result that this result, or another of the same request, was not stored.
	ResultDropped bool `json:"-"`
}

// Completed acknowledges every message of the answer. Such acks go to the broker that gave the answer, if it is there:
// it needs not look the messages up, and lets its own parked pops have what comes next.
func (a *PopAnswer) Completed() []Ack {
	acks := make([]Ack, len(a.Messages))
	for i, m := range a.Messages {
		acks[i] = a.Ack(m)
	}
	return acks
}

// CompletedPartitions does the same with one ack for each partition: that of its last message, which completes those before it.
// The request and its answer are shorter. Messages with the transaction id of the last one are acknowledged, too: a broker takes
// a single ack of an id for the first message that has it.
//
// With PerKey and PerMessage delivery, where an ack completes no other message, it is the same as Completed.
func (a *PopAnswer) CompletedPartitions() []Ack {
	if a.Delivery.leasesMessages() {
		return a.Completed()
	}

	var acks []Ack
	for rest := a.Messages; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].PartitionID == rest[0].PartitionID {
			n++
		}
		for _, m := range rest[:n] {
			if m.TransactionID == rest[n-1].TransactionID {
				acks = append(acks, a.Ack(m))
			}
		}
		rest = rest[n:]
	}
	return acks
}

// Ack is Message.Ack, addressed to the broker that responded.
func (a *PopAnswer) Ack(m Message) Ack {
	ack := m.Ack()
	ack.base, ack.nothingWaits = a.base, a.nothingWaits
	return ack
}

// Ack returns the ack that completes the message and, with partition delivery, those before it.
func (m Message) Ack() Ack {
	ack := Ack{TransactionID: m.TransactionID, PartitionID: m.PartitionID, Status: Completed, LeaseID: m.LeaseID}
	if m.Delivery.leasesMessages() {
		ack.Offset = new(m.Offset)
	}
	return ack
}

// Ack acknowledges one message; group is empty for queue mode. If the broker refuses it, the error is a
// *NotAckedError, and the result has the details.
func (c *Client) Ack(ctx context.Context, group string, ack Ack) (AckResult, error) {
	body := struct {
		Ack
		Group string `json:"consumerGroup,omitempty"`
	}{ack, group}
	results, err := c.ack(ctx, "/api/v1/ack", group, []Ack{ack}, body)
	if err != nil {
		return AckResult{}, err
	}
	return results[0], notAcked(results)
}

// AckBatch acknowledges messages of one group. Partitions succeed or fail on their own. If any ack is refused, the
// error is a *NotAckedError, and the results say which.
func (c *Client) AckBatch(ctx context.Context, group string, acks []Ack) ([]AckResult, error) {
	results, err := c.AckEach(ctx, group, acks)
	if err != nil {
		return nil, err
	}
	return results, notAcked(results)
}

// AckEach is AckBatch for a caller that examines each result. Its error applies only to the whole request.
func (c *Client) AckEach(ctx context.Context, group string, acks []Ack) ([]AckResult, error) {
	if len(acks) == 0 {
		return nil, nil
	}
	if mayShare(acks) {
		return c.ackShared(ctx, group, acks)
	}
	return c.ackAlone(ctx, group, acks)
}

func (c *Client) ackAlone(ctx context.Context, group string, acks []Ack) ([]AckResult, error) {
	body := struct {
		Acks  []Ack  `json:"acknowledgments"`
		Group string `json:"consumerGroup,omitempty"`
	}{acks, group}
	return c.ack(ctx, "/api/v1/ack/batch", group, acks, body)
}

func (c *Client) ack(ctx context.Context, path, group string, acks []Ack, body any) ([]AckResult, error) {
	if c.config.Direct != nil {
		return c.config.Direct.Ack(ctx, group, acks)
	}
	to := acks[0]
	content, err := marshalUnescaped(body)
	if err != nil {
		return nil, fmt.Errorf("encode ack: %w", err)
	}
	k := call{
		method:   http.MethodPost,
		path:     path,
		body:     content,
		key:      to.PartitionID,
		first:    to.base,
		messages: true,
	}
	got, err := c.do(ctx, k)
	if err != nil {
		return nil, err
	}
	results, err := readAckResults(got.body)
	if err != nil {
		return nil, fmt.Errorf("decode response to %s %s: %w", k.method, k.path, err)
	}
	return checkAckResults(results, acks, got)
}

// checkAckResults verifies the number of results, and marks the refusals that a retry may have caused.
func checkAckResults(results []AckResult, acks []Ack, got *answer) ([]AckResult, error) {
	for i := range results {
		results[i].Doubtful = got.again && !results[i].Success
	}
	if len(results) != len(acks) {
		return nil, fmt.Errorf("ack of %d messages returned %d results", len(acks), len(results))
	}

	got.markDroppedResults(acks, results)
	return results, nil
}

// Extension is the answer to Extend. ExpiresAt is the earliest new expiry, zero when nothing was renewed.
type Extension struct {
	LeaseID   string    `json:"leaseId"`
	Success   bool      `json:"success"`
	Renewed   int       `json:"renewed"`
	ExpiresAt time.Time `json:"newExpiresAt"`
}

// Extend renews a lease on all its partitions to at least d from now, in whole seconds. An unknown or expired lease
// is an Extension with Success false. With PerKey and PerMessage delivery, Renewed counts the unsettled messages.
func (c *Client) Extend(ctx context.Context, lease string, d time.Duration) (Extension, error) {
	if c.config.Direct != nil {
		return c.config.Direct.Extend(ctx, lease, d)
	}
	renewal, err := c.ExtendJobs(ctx, lease, d, nil)
	return renewal.Extension, err
}
