package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/domain/compact"
)

// handlerTransport serves requests without a network, so that a client can run on synctest's clock.
type handlerTransport http.HandlerFunc

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h(w, r)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return w.Result(), nil
}

// pushStub is a broker that gives every item the same status.
type pushStub struct {
	*Stream[int]
	t *testing.T
	// gate, if set, holds each response until it is closed.
	gate chan struct{}

	mu       sync.Mutex // guards what follows
	instance string
	status   PushStatus
	failOnce map[int]bool
	requests []string // the instance and the payloads of each request
	ids      map[string]bool
}

func newPushStub(t *testing.T, status PushStatus) *pushStub {
	b := &pushStub{t: t, instance: "a", status: status, ids: map[string]bool{}}
	c := newClient(t, Config{HTTP: &http.Client{Transport: handlerTransport(b.serve)}})
	b.Stream = NewStream[int](c, "q", WithKey("k"))
	return b
}

func (b *pushStub) serve(w http.ResponseWriter, r *http.Request) {
	b.respond(w, r)
	if b.gate != nil {
		<-b.gate
	}
}

func (b *pushStub) respond(w http.ResponseWriter, r *http.Request) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if only := r.Header.Get(compact.IfBrokerHeader); only != "" && only != b.instance {
		w.WriteHeader(http.StatusMisdirectedRequest)
		return
	}
	var request struct{ Items []Item }
	assert.NoError(b.t, json.NewDecoder(r.Body).Decode(&request))

	var values []int
	var results []PushResult
	for _, item := range request.Items {
		var value int
		assert.NoError(b.t, json.Unmarshal(item.Payload, &value))
		result := PushResult{Status: b.status}
		if b.failOnce[value] {
			delete(b.failOnce, value)
			result.Status = Failed
		}
		b.ids[item.TransactionID] = true
		values = append(values, value)
		results = append(results, result)
	}
	b.requests = append(b.requests, fmt.Sprint(b.instance, values))

	w.Header().Set(compact.BrokerHeader, b.instance)
	assert.NoError(b.t, json.NewEncoder(w).Encode(results))
}

// start sends in the background, and returns when the send is blocked.
func (b *pushStub) start(ctx context.Context, value int) <-chan error {
	done := make(chan error, 1)
	go func() { done <- b.Send(ctx, value) }()
	synctest.Wait()
	return done
}

func TestAStreamRetriesAFailedSendBeforeLaterOnes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newPushStub(t, Queued)
		b.gate = make(chan struct{})
		b.failOnce = map[int]bool{1: true, 3: true}
		sends := []<-chan error{b.start(t.Context(), 1), b.start(t.Context(), 2), b.start(t.Context(), 3)}

		close(b.gate)
		for _, done := range sends {
			assert.NoError(t, <-done)
		}
		require.Equal(t, []string{"a[1]", "a[1]", "a[2 3]", "a[3]"}, b.requests)
		require.Len(t, b.ids, 3, "a retry keeps its transaction ID")
	})
}

func TestACancelledSendIsWithdrawnOrHasAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newPushStub(t, Queued)
		b.gate = make(chan struct{})
		ctx, cancel := context.WithCancel(t.Context())
		inFlight := b.start(ctx, 1)
		waiting := b.start(ctx, 2)

		cancel()
		assert.ErrorIs(t, <-inFlight, ErrOutcomeUnknown)
		assert.Equal(t, context.Canceled, <-waiting)

		close(b.gate)
		require.NoError(t, b.Send(t.Context(), 3))
		require.Equal(t, []string{"a[1]", "a[3]"}, b.requests)
	})
}

func TestAStreamThatChangesBrokerResendsSpooledMessagesFirst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newPushStub(t, Buffered)
		payload := []byte("1")
		require.NoError(t, b.SendItems(t.Context(), Item{Payload: payload}))
		payload[0] = '9' // the caller may reuse its buffer
		require.NoError(t, b.Send(t.Context(), 2))

		b.instance, b.status = "b", Queued
		require.NoError(t, b.Send(t.Context(), 3))
		b.instance = "c"
		require.NoError(t, b.Send(t.Context(), 4))

		require.Equal(t, []string{"a[1]", "a[2]", "b[1 2]", "b[3]", "c[4]"}, b.requests)
		require.Len(t, b.ids, 4, "a resent message keeps its transaction ID")
	})
}

func TestAStreamWithoutCopiesReportsThatItsOrderIsLost(t *testing.T) {
	t.Parallel()
	for name, dropCopies := range map[string]func(*spooled){
		"too old":   func(*spooled) { time.Sleep(spooledTTL + time.Second) },
		"too large": func(s *spooled) { s.bytes = maxSpooledBytes },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := newPushStub(t, Buffered)
				require.NoError(t, b.Send(t.Context(), 1))
				dropCopies(&b.producer.spooled)
				require.NoError(t, b.Send(t.Context(), 2))

				b.instance = "b"
				require.ErrorIs(t, b.Send(t.Context(), 3), ErrOrderLost)
				require.NoError(t, b.Send(t.Context(), 4))
				require.Equal(t, []string{"a[1]", "a[2]", "b[4]"}, b.requests)
			})
		})
	}
}
