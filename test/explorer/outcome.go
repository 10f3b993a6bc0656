package explorer

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"waggle/client"
	"waggle/internal/domain/discoverywire"
	"waggle/internal/testkit"
)

// latestQuestion lets a question arrive before, during or after the request that it is about.
const latestQuestion = 20 * time.Millisecond

// countWithoutResponse increments the counter, and learns the outcome only by asking.
func countWithoutResponse(t *turn) error {
	err := t.count(func(increment client.KVOp) error {
		return t.sendAndAsk("/api/v1/kv", encode([]client.KVOp{increment}))
	})
	if err != nil {
		return err
	}
	return t.push(t.newJob("").item(t.queue))
}

// transactWithoutResponse does so in a transaction with a job.
func transactWithoutResponse(t *turn) error {
	item := t.newJob(theKey).item(t.queue)
	push := map[string]any{
		"type": "push", "queue": item.Queue, "transactionId": item.TransactionID, "key": item.Key,
		"headers": item.Headers, "payload": item.Payload,
	}
	return t.count(func(increment client.KVOp) error {
		body := map[string]any{"operations": []any{push}, "kv": []client.KVOp{increment}}
		return t.sendAndAsk("/api/v1/transaction", encode(body))
	})
}

// sendAndAsk sends a request whose response it drops, and meanwhile asks the next broker for the outcome.
func (t *turn) sendAndAsk(path string, body []byte) error {
	id := rand.Text()
	var sending sync.WaitGroup
	defer sending.Wait()
	sending.Go(func() {
		// The watcher must not see this response: it has the status 500 if the question has come first.
		_, _ = t.postNamed(&http.Client{Transport: t.site.transport}, t.broker, path, id, body)
	})

	testkit.Pause(0, latestQuestion)
	status, err := t.postNamed(t.access.http, (t.broker+1)%len(t.access.clients), discoverywire.OutcomePath, id, nil)
	switch {
	case err != nil:
		return partly(err)
	case status == http.StatusOK:
		return nil
	case status == http.StatusNoContent && !t.site.mayRewind:
		return fmt.Errorf("not applied: %w", errNothingToDo)
	}
	// A rewind can take back a request that a consumer has seen, or the tombstone that holds one off.
	return partly(fmt.Errorf("the outcome has the status %d", status))
}

func (t *turn) postNamed(through *http.Client, broker int, path, id string, body []byte) (status int, _ error) {
	url := t.site.urls[broker] + path
	request, err := http.NewRequestWithContext(t.ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return 0, err
	}
	request.Header.Set("Authorization", "Bearer "+t.access.token)
	request.Header.Set(discoverywire.RequestIDHeader, id)

	response, err := through.Do(request)
	if err != nil {
		return 0, err
	}
	defer func() { _ = response.Body.Close() }()
	_, err = io.Copy(io.Discard, response.Body)
	return response.StatusCode, err
}
