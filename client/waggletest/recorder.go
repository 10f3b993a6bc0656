// Package waggletest tests an application's senders and handlers without a broker or a database.
//
//	recorder := waggletest.NewRecorder()
//	err := signUp(ctx, recorder.Client(), "ana")
//	sent := recorder.Sent("emails")
//	outcome := waggletest.RunHandler(ctx, worker.Handle(sendEmail), sent[0], 1)
//
// For package task, see [Tasks]. To test other ordering, deduplication or retries, or a broker's limits, use package
// enginetest.
package waggletest

import (
	"bytes"
	"maps"
	"net/http"
	"sync"

	"waggle/client"
)

// Recorder keeps the messages that its client sends. It is safe for concurrent use.
type Recorder struct {
	client *client.Client

	mu      sync.Mutex // guards sent and failing
	sent    []client.Item
	failing bool
}

// NewRecorder returns an empty recorder.
func NewRecorder() *Recorder {
	r := &Recorder{}
	config := client.Config{URLs: []string{"http://recorder.invalid"}, HTTP: &http.Client{Transport: transport{r}}}
	c, err := client.New(config)
	if err != nil {
		panic(err) // the configuration is constant
	}

	r.client = c
	return r
}

// Client returns a client that opens no connection. It records Send, Submit, Push, and transactions that hold only
// pushes and acks. Every other request, also that of a job handle, fails at once with client.ErrInvalid.
func (r *Recorder) Client() *client.Client { return r.client }

// Sent returns copies of the messages for a queue, or for all queues if the name is empty, in the order of sending.
// A JSON value is in Payload, and any other in Bytes.
func (r *Recorder) Sent(queue string) []client.Item {
	r.mu.Lock()
	defer r.mu.Unlock()

	var sent []client.Item
	for _, item := range r.sent {
		if queue != "" && item.Queue != queue {
			continue
		}
		item.Payload = bytes.Clone(item.Payload)
		item.Bytes = bytes.Clone(item.Bytes)
		item.Headers = maps.Clone(item.Headers)
		item.Wire = item.Wire.Clone()
		sent = append(sent, item)
	}
	return sent
}

// Clear drops the recorded messages.
func (r *Recorder) Clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sent = nil
}

// FailSends sets whether sends and transactions fail with client.ErrForbidden, which is not retried.
func (r *Recorder) FailSends(fail bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failing = fail
}

// record reports whether the items were accepted.
func (r *Recorder) record(items []client.Item) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.failing {
		return false
	}
	r.sent = append(r.sent, items...)
	return true
}
