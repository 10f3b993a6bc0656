package waggletest

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/google/uuid"

	"waggle/client"
)

var (
	errNeedsBroker = errors.New("a waggletest.Recorder takes only sends, and transactions of pushes and acks; " +
		"use package enginetest for this request")
	errFailing = errors.New("sends fail")
)

// transport responds in the broker's place, so that the client encodes and checks messages as it always does.
type transport struct{ recorder *Recorder }

// request is the body of a push or a transaction, or one operation of a transaction.
type request struct {
	Type, TransactionID string
	Items               []sentItem
	Operations          []request
	KV, Timers          []json.RawMessage
}

type sentItem struct {
	client.Item
	DelayMs int64
}

type operationResult struct {
	Type          string `json:"type"`
	Queue         string `json:"queueName"`
	TransactionID string `json:"transactionId"`
	MessageID     string `json:"messageId"`
	TimerKey      string `json:"timerKey"`
}

type response struct {
	Success bool              `json:"success"`
	Error   string            `json:"error,omitempty"`
	Results []operationResult `json:"results,omitempty"`
	// Messages, when empty but present, makes a worker end instead of taking the refusal for a proxy's.
	Messages []struct{} `json:"messages"`
}

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body != nil {
		defer func() { _ = r.Body.Close() }() // it is in memory
	}
	if err := r.Context().Err(); err != nil {
		return nil, err
	}

	w := httptest.NewRecorder()
	w.Header().Set("Waggle-Delayed-Push", "true")
	body, err := t.serve(r)
	switch {
	case errors.Is(err, errFailing):
		w.WriteHeader(http.StatusForbidden)
		body = response{Error: "Insufficient permissions"} // the client retries any other text
	case err != nil:
		w.WriteHeader(http.StatusBadRequest)
		body = response{Error: err.Error(), Messages: []struct{}{}}
	}

	if err := json.NewEncoder(w).Encode(body); err != nil {
		return nil, err
	}
	return w.Result(), nil
}

func (t transport) serve(r *http.Request) (any, error) {
	isPush := r.URL.Path == "/api/v1/push"
	if r.Body == nil || !isPush && r.URL.Path != "/api/v1/transaction" {
		return nil, errNeedsBroker
	}

	var body request
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		return nil, err
	}
	if isPush {
		return t.push(body.Items)
	}
	return t.transact(body)
}

func (t transport) push(sent []sentItem) ([]client.PushResult, error) {
	items := make([]client.Item, len(sent))
	results := make([]client.PushResult, len(sent))
	for i := range sent {
		item, err := sent[i].decode()
		if err != nil {
			return nil, err
		}

		items[i] = item
		results[i] = client.PushResult{
			Index: i, MessageID: uuid.NewString(), TransactionID: item.TransactionID, Queue: item.Queue,
			Status: client.Queued,
		}
		if item.Delay != 0 || !item.DeliverAt.IsZero() {
			results[i].Status = client.Scheduled
			results[i].TimerKey = item.TransactionID
		}
	}

	if !t.recorder.record(items) {
		return nil, errFailing
	}
	return results, nil
}

func (s *sentItem) decode() (client.Item, error) {
	item := s.Item
	item.Delay = time.Duration(s.DelayMs) * time.Millisecond
	stored, encoding, err := item.Stored()
	if encoding != "" {
		item.Payload, item.Bytes = nil, stored
	}
	return item, err
}

func (t transport) transact(body request) (response, error) {
	if len(body.KV)+len(body.Timers) > 0 {
		return response{}, errNeedsBroker
	}

	var items []sentItem
	var results []operationResult
	for _, operation := range body.Operations {
		items = append(items, operation.Items...)
		if operation.Type == "ack" {
			results = append(results, operationResult{Type: "ack", TransactionID: operation.TransactionID})
		}
	}

	pushed, err := t.push(items)
	for _, p := range pushed {
		results = append(results, operationResult{
			Type: "push", Queue: p.Queue, TransactionID: p.TransactionID, MessageID: p.MessageID, TimerKey: p.TimerKey,
		})
	}
	return response{Success: true, Results: results}, err
}
