package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"

	"waggle/client/internal/jsonerr"
)

// Transaction holds operations that commit together or not at all. Its pushes are never spooled.
type Transaction struct {
	// Push may have up to 256 items with a delay.
	Push []Item
	// Ack acknowledges messages for Group, which is empty for queue mode.
	Ack   []Ack
	Group string
	// KV and Timers take up to 64 operations each. A write whose
	// condition fails rolls the transaction back, unless it has OrContinue.
	KV     []KVOp
	Timers []TimerOp
}

// TransactionResult holds the results at the indexes of their operations.
type TransactionResult struct {
	// Push has no offsets. An item that repeats the transaction ID of an earlier one is a Duplicate.
	Push   []PushResult
	Ack    []AckResult
	KV     []KVResult
	Timers []TimerResult
}

// Transact commits a transaction, at most once. A rollback is a *RollbackError, which matches ErrDuplicate,
// ErrLeaseLost or ErrPrecondition. If the response is lost, the client asks for the outcome. The error is
// ErrOutcomeUnknown only if no broker can tell, or the context ends first. With ErrDelayIgnored, the transaction has
// committed.
func (c *Client) Transact(ctx context.Context, t Transaction) (TransactionResult, error) {
	t.Push = withPartitions(t.Push)
	body, err := t.encode()
	if err == nil && needsWire(t.Push) {
		err = c.requireWire(ctx)
	}
	if err == nil {
		err = c.checkTimers(ctx, t.Timers)
	}
	if err != nil {
		return TransactionResult{}, err
	}
	k := call{method: http.MethodPost, path: "/api/v1/transaction", body: body, once: true, requestID: rand.Text()}
	if len(t.Push) > 0 {
		k.key = t.Push[0].Queue + "\x00" + t.Push[0].Partition
	} else if len(t.Ack) > 0 {
		k.first = t.Ack[0].base
	}
	var response struct {
		RollbackError
		Success bool
		Results []operationResult
	}
	got, err := c.doJSON(ctx, k, &response)
	switch {
	case err != nil:
		return TransactionResult{}, err
	case !response.Success:
		return TransactionResult{}, &response.RollbackError
	case len(response.Results) != len(t.Push)+len(t.Ack)+len(t.KV)+len(t.Timers):
		return TransactionResult{}, fmt.Errorf("transaction returned an unexpected number of results: %d", len(response.Results))
	}

	result := splitResults(response.Results)
	got.markDroppedResults(t.Ack, result.Ack)
	if len(result.Push) == len(t.Push) && delayIgnored(t.Push, result.Push) {
		return result, ErrDelayIgnored
	}
	return result, nil
}

// encode leaves the payload bytes unchanged, which encoding/json would not.
func (t *Transaction) encode() ([]byte, error) {
	type ackOperation struct {
		Type string `json:"type"`
		Ack
		Group string `json:"consumerGroup,omitempty"`
	}
	pushes, err := appendPush(nil, t.Push)
	if err != nil {
		return nil, err
	}
	body := append([]byte(`{"operations":[{"type":"push",`), pushes[1:]...)
	for _, ack := range t.Ack {
		ack.Status = cmp.Or(ack.Status, Completed)
		encoded, err := marshalUnescaped(ackOperation{"ack", ack, t.Group})
		if err != nil {
			return nil, fmt.Errorf("encode ack: %w", err)
		}
		body = append(append(body, ','), encoded...)
	}
	riders, err := json.Marshal(struct {
		KV     []KVOp    `json:"kv"`
		Timers []TimerOp `json:"timers"`
	}{requiringWrites(t.KV), t.Timers})
	if err != nil {
		return nil, fmt.Errorf("encode transaction: %w", jsonerr.Encoding(err))
	}
	return append(append(body, "],"...), riders[1:]...), nil
}

// operationResult is the union of all result types.
type operationResult struct {
	KVResult
	TimerResult
	Type, QueueName string
	ID              string `json:"transactionId"`
	Duplicate, DLQ  bool
}

func splitResults(results []operationResult) (split TransactionResult) {
	for _, r := range results {
		switch r.Type {
		case "push":
			pushed := PushResult{Index: len(split.Push), MessageID: r.MessageID, TransactionID: r.ID, Queue: r.QueueName, Status: Queued}
			pushed.TimerKey = r.TimerKey
			if pushed.TimerKey != "" {
				pushed.Status = Scheduled
			}
			if r.Duplicate {
				pushed.Status = Duplicate
			}
			split.Push = append(split.Push, pushed)
		case "ack":
			split.Ack = append(split.Ack, AckResult{Index: len(split.Ack), TransactionID: r.ID, Success: true, DLQ: r.DLQ})
		case "kv":
			split.KV = append(split.KV, r.KVResult)
		case "timer":
			split.Timers = append(split.Timers, r.TimerResult)
		}
	}
	return split
}

// RollbackError reports a transaction or key-value request that did not commit, or whose outcome the broker does not know.
type RollbackError struct {
	// Reason is duplicate, ack_rejected, kv_precondition or db_error. Cause classifies db_error; package fault lists the values.
	Reason  string `json:"reason"`
	Cause   string `json:"cause"`
	Message string `json:"error"`
	// The remaining fields describe a kv_precondition. In a transaction, FailedIndex counts pushes and acks first.
	FailedIndex int             `json:"failedIndex"`
	KVReason    string          `json:"kvReason"`
	Version     int64           `json:"version"`
	Value       json.RawMessage `json:"value"`
}

func (e *RollbackError) Error() string {
	return cmp.Or(e.Message, fmt.Sprintf("required operation %d was not applied (%s); nothing was changed", e.FailedIndex, e.KVReason))
}
