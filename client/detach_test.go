package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/domain/compact"
)

// The two texts have the same length, so that one can overwrite the other.
const original, reused = `"original"`, `"recycled"`

// lentItem returns an item, and a function that overwrites all its memory.
func lentItem(id string, binary bool) (item Item, overwrite func()) {
	buffer := []byte(original)
	item = Item{Queue: "q", TransactionID: id, Payload: buffer, Headers: map[string]string{"h": "original"}}
	if binary {
		item.Payload, item.Bytes = nil, buffer
		item.Wire = &Wire{Key: buffer, Headers: []WireHeader{{Name: buffer, Value: buffer}}}
	}

	headers := item.Headers
	return item, func() {
		copy(buffer, reused)
		headers["h"] = "recycled"
	}
}

// requireOriginal checks a request body or the JSON of a value.
func requireOriginal(t *testing.T, encoded []byte) {
	t.Helper()
	const reusedInBase64 = "InJlY3ljbGVkIg"
	require.NotContains(t, string(encoded), "recycled")
	require.NotContains(t, string(encoded), reusedInBase64)
}

// scriptedBroker passes the number and body of each push to respond, and keeps the bodies.
type scriptedBroker struct {
	respond func(w http.ResponseWriter, number int, body []byte)

	mu     sync.Mutex // guards bodies
	bodies [][]byte
}

func (b *scriptedBroker) client(t *testing.T) *Client {
	return newClient(t, Config{HTTP: &http.Client{Transport: handlerTransport(b.serve)}})
}

func (b *scriptedBroker) serve(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	w.Header().Set("Waggle-Delayed-Push", "true")
	if string(body) == `{"items":[]}` {
		return
	}

	b.mu.Lock()
	b.bodies = append(b.bodies, body)
	number := len(b.bodies)
	b.mu.Unlock()
	b.respond(w, number, body)
}

func (b *scriptedBroker) requireOriginals(t *testing.T, requests int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	require.GreaterOrEqual(t, len(b.bodies), requests)
	for _, body := range b.bodies {
		requireOriginal(t, body)
	}
}

// answerAll gives each item of a JSON push the same status.
func answerAll(w http.ResponseWriter, body []byte, status PushStatus) {
	results := make([]PushResult, bytes.Count(body, []byte(`"transactionId"`)))
	for i := range results {
		results[i].Status = status
	}
	_ = json.NewEncoder(w).Encode(results)
}

// sendAndGiveUp overwrites the item when the send has timed out.
func sendAndGiveUp(t *testing.T, stream *Stream[int], item Item, overwrite func(), after time.Duration) {
	ctx, cancel := context.WithTimeout(t.Context(), after)
	defer cancel()

	began := time.Now()
	assert.ErrorIs(t, stream.SendItems(ctx, item), context.DeadlineExceeded)
	assert.Equal(t, after, time.Since(began), "the send waited for its request")
	overwrite()
}

func TestSendersThatTimeOutInAnOutageMayReuseTheirBuffers(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			recovers := time.Now().Add(20 * time.Second)
			broker := &scriptedBroker{respond: func(w http.ResponseWriter, _ int, body []byte) {
				if time.Now().Before(recovers) {
					w.WriteHeader(http.StatusServiceUnavailable)
					return
				}
				answerAll(w, body, Queued)
			}}
			stream := NewStream[int](broker.client(t), "q")

			var senders sync.WaitGroup
			for i := range 200 {
				item, overwrite := lentItem(fmt.Sprint(i), false)
				item.Delay = delay
				senders.Go(func() { sendAndGiveUp(t, stream, item, overwrite, time.Duration(i+1)*50*time.Millisecond) })
			}
			senders.Wait()

			time.Sleep(time.Minute)
			broker.requireOriginals(t, 10)
		})
	}
}

func TestARequestIsEncodedAgainWithoutTheBuffersOfASendThatEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broker := &scriptedBroker{respond: func(w http.ResponseWriter, _ int, body []byte) {
			time.Sleep(2 * time.Second)
			if body[0] == compact.PushMark {
				w.WriteHeader(http.StatusUnsupportedMediaType)
				return
			}
			answerAll(w, body, Queued)
		}}

		item, overwrite := lentItem("t", true)
		sendAndGiveUp(t, NewStream[int](broker.client(t), "q"), item, overwrite, time.Second)

		time.Sleep(time.Minute)
		broker.requireOriginals(t, 2)
	})
}

func TestTheCopyOfASpooledMessageIsNotTakenFromASendThatEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broker := &scriptedBroker{respond: func(w http.ResponseWriter, number int, body []byte) {
			switch {
			case number == 1:
				time.Sleep(2 * time.Second)
				w.Header().Set(compact.BrokerHeader, "gone")
				answerAll(w, body, Buffered)
			case number <= 1+brokerTries:
				w.WriteHeader(http.StatusMisdirectedRequest)
			default:
				answerAll(w, body, Queued)
			}
		}}
		stream := NewStream[int](broker.client(t), "q")

		item, overwrite := lentItem("spooled", false)
		sendAndGiveUp(t, stream, item, overwrite, time.Second)
		require.NoError(t, stream.Send(t.Context(), 1))

		broker.requireOriginals(t, brokerTries+3)
		require.Contains(t, string(broker.bodies[brokerTries+1]), "spooled")
	})
}

// slowDirect reads the items of a push after two seconds.
type slowDirect struct {
	Direct
	pushed chan []byte
}

func (d slowDirect) Push(_ context.Context, items []Item, _ bool) ([]PushResult, error) {
	time.Sleep(2 * time.Second)
	encoded, err := json.Marshal(items)
	d.pushed <- encoded
	return make([]PushResult, len(items)), err
}

func TestAnEmbeddedBrokerDoesNotReadTheBuffersOfASendThatEnded(t *testing.T) {
	for _, binary := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			direct := slowDirect{pushed: make(chan []byte)}
			stream := NewStream[int](newClient(t, Config{Direct: direct}), "q")

			item, overwrite := lentItem("t", binary)
			sendAndGiveUp(t, stream, item, overwrite, time.Second)
			requireOriginal(t, <-direct.pushed)
		})
	}
}

// lateReader fails each request, and keeps its body unread, as net/http may.
type lateReader struct{ bodies []io.Reader }

func (l *lateReader) RoundTrip(r *http.Request) (*http.Response, error) {
	l.bodies = append(l.bodies, r.Body)
	return &http.Response{StatusCode: http.StatusConflict, Body: io.NopCloser(strings.NewReader("{}"))}, nil
}

func TestRequestBodiesShareNoMemoryWithArguments(t *testing.T) {
	ctx := t.Context()
	transport := &lateReader{}
	c := newClient(t, Config{HTTP: &http.Client{Transport: transport}})
	item, overwrite := lentItem("t", false)
	binary, overwriteBinary := lentItem("t", true)
	put := KVOp{Op: "put", Value: item.Payload}
	timer := TimerOp{TimerMessage: TimerMessage{Payload: item.Payload, Headers: item.Headers}}

	_, _ = c.Push(ctx, []Item{item})
	_, _ = c.Push(ctx, []Item{binary})
	_, _ = c.Transact(ctx, Transaction{Push: []Item{item}, KV: []KVOp{put}, Timers: []TimerOp{timer}})
	_, _ = c.KV(ctx, put)
	_, _ = c.Timers(ctx, timer)
	_ = c.Ephemeral("q").Push(ctx, "p", item.Payload)
	overwrite()
	overwriteBinary()

	require.Len(t, transport.bodies, 6)
	for _, body := range transport.bodies {
		content, err := io.ReadAll(body)
		require.NoError(t, err)
		require.Regexp(t, "original|Im9yaWdpbmFsIg", string(content))
		requireOriginal(t, content)
	}
}

func TestBuildersCopyTheirArguments(t *testing.T) {
	item, overwrite := lentItem("t", false)
	binary, overwriteBinary := lentItem("t", true)
	stream := NewStream[int](nil, "q", func(i *Item) { i.Headers, i.Wire = item.Headers, binary.Wire })
	built := map[string]any{
		"KVPut":      KVPut("n", "k", item.Payload),
		"TimerAt":    TimerAt("k", time.Now(), item),
		"TimerAfter": TimerAfter("k", time.Second, binary),
	}
	overwrite()
	overwriteBinary()

	first, err := stream.Item(t.Context(), 1)
	require.NoError(t, err)
	first.Headers["other"] = "recycled"
	built["NewStream"], err = stream.Item(t.Context(), 2)
	require.NoError(t, err)

	for name, value := range built {
		t.Run(name, func(t *testing.T) {
			encoded, err := json.Marshal(value)
			require.NoError(t, err)
			requireOriginal(t, encoded)
		})
	}
}
