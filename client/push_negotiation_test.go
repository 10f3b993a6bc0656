package client

import (
	"io"
	"net/http"
	"regexp"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/compact"
)

func isCompactPush(header http.Header) bool {
	return header.Get("Content-Type") == compact.PushMediaType
}

func currentBroker(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set(compact.PushHeader, "1")
	_, _ = io.WriteString(w, `[{"status":"queued"}]`)
}

func olderBroker(w http.ResponseWriter, r *http.Request) {
	if isCompactPush(r.Header) {
		http.Error(w, `{"error":"bad body: expected an object at byte 0"}`, http.StatusBadRequest)
		return
	}
	_, _ = io.WriteString(w, `[{"status":"queued"}]`)
}

// balancer passes each request to the next handler, and stays with the last one.
func balancer(t *testing.T, handlers ...http.HandlerFunc) (*fake, *Client) {
	var requests atomic.Int64
	f := newFakeFunc(t, func(w http.ResponseWriter, r *http.Request) {
		handlers[min(int(requests.Add(1)), len(handlers))-1](w, r)
	})
	return f, newClient(t, Config{URLs: []string{f.URL}})
}

// encodings returns a letter for each request: c for compact and j for JSON.
func encodings(f *fake) (letters string) {
	for _, request := range f.got() {
		if isCompactPush(request.Header) {
			letters += "c"
		} else {
			letters += "j"
		}
	}
	return letters
}

func pushOne(t *testing.T, c *Client) error {
	_, err := c.Push(t.Context(), []Item{{Queue: "q"}})
	return err
}

func TestPushesAreCompactOnlyAfterAnOffer(t *testing.T) {
	t.Parallel()
	f, c := balancer(t, olderBroker, olderBroker, currentBroker)
	for range 5 {
		require.NoError(t, pushOne(t, c))
	}
	require.Equal(t, "jjjcc", encodings(f))
}

func TestARefusedCompactPushIsSentAsJSONWithTheSameIDs(t *testing.T) {
	t.Parallel()
	firewall := func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "blocked", http.StatusForbidden) }
	for _, refuse := range []http.HandlerFunc{olderBroker, firewall} {
		f, c := balancer(t, currentBroker, refuse, currentBroker)
		for range 3 {
			require.NoError(t, pushOne(t, c))
		}
		require.Equal(t, "jcjj", encodings(f), "offers are ignored for a while")

		id := regexp.MustCompile(`[0-9a-f-]{36}`).FindString(f.got()[2].Body)
		require.NotEmpty(t, id)
		require.Contains(t, f.got()[1].Body, id)

		c.pushes.pausedUntil.Store(0)
		require.NoError(t, pushOne(t, c))
		require.Equal(t, "jcjjc", encodings(f))
	}
}

func TestAnInvalidCompactPushIsNotSentAgain(t *testing.T) {
	t.Parallel()
	f, c := balancer(t, currentBroker, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(compact.PushHeader, "1")
		w.WriteHeader(http.StatusBadRequest)
	})
	require.NoError(t, pushOne(t, c))
	require.ErrorIs(t, pushOne(t, c), ErrInvalid)
	require.Equal(t, "jc", encodings(f))
}

func TestALostResponseIsNotForgottenWhenTheEncodingChanges(t *testing.T) {
	t.Parallel()
	lost := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }
	refused := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadRequest) }
	failed := func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `[{"status":"failed"}]`) }

	for _, last := range []http.HandlerFunc{refused, failed} {
		f, c := balancer(t, currentBroker, lost, olderBroker, last)
		require.NoError(t, pushOne(t, c))
		require.ErrorIs(t, pushOne(t, c), ErrOutcomeUnknown)
		require.Equal(t, "jccj", encodings(f))
	}
}

func TestAnOlderBrokerNeverGetsWireAsJSON(t *testing.T) {
	t.Parallel()
	items := []Item{
		{Queue: "q", Bytes: []byte{0xff}},
		{Queue: "q", Payload: []byte(`"text"`), Wire: &Wire{Encoding: EncodingText}},
		{Queue: "q", Payload: []byte(`1`), Wire: &Wire{Key: []byte{0xff}}},
	}
	for _, item := range items {
		f, c := balancer(t, olderBroker)
		timer := TimerAfter("k", 0, item)

		_, err := c.Push(t.Context(), []Item{item})
		require.ErrorIs(t, err, ErrUnsupported)
		require.ErrorIs(t, NewStream[int](c, "q").SendItems(t.Context(), item), ErrUnsupported)
		_, err = c.Timers(t.Context(), timer)
		require.ErrorIs(t, err, ErrUnsupported)
		_, err = c.Transact(t.Context(), Transaction{Push: []Item{item}})
		require.ErrorIs(t, err, ErrUnsupported)
		_, err = c.Transact(t.Context(), Transaction{Timers: []TimerOp{timer}})
		require.ErrorIs(t, err, ErrUnsupported)

		for _, request := range f.got() {
			require.NotContains(t, request.Body, "payload")
		}
	}
}

func TestWireSupportIsCheckedUntilABrokerConfirmsIt(t *testing.T) {
	t.Parallel()
	finalizedBroker := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Waggle-Delayed-Push", "true")
		currentBroker(w, r)
	}
	f, c := balancer(t, currentBroker, finalizedBroker)

	require.ErrorIs(t, c.requireWire(t.Context()), ErrUnavailable, "a broker without its database")
	require.NoError(t, c.requireWire(t.Context()))
	require.NoError(t, c.requireWire(t.Context()))
	require.Len(t, f.got(), 2)
}

func TestABrokerThatWasRolledBackGetsNoWireAsJSON(t *testing.T) {
	t.Parallel()
	finalizedBroker := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Waggle-Delayed-Push", "true")
		currentBroker(w, r)
	}
	items := []Item{{Queue: "q", Bytes: []byte{0xff}}}

	f, c := balancer(t, finalizedBroker, olderBroker)
	require.NoError(t, c.requireWire(t.Context()))
	_, err := c.Push(t.Context(), items)
	require.ErrorIs(t, err, ErrUnsupported)

	for _, request := range f.got() {
		require.NotContains(t, request.Body, "payload")
	}
}

func TestAnEmptyKeyOfAMessageWithWireIsKept(t *testing.T) {
	t.Parallel()
	_, c := balancer(t, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"messages":[{"data":1,"key":"","wire":{"timestamp":1}},
			{"data":1,"wire":{"timestamp":1}},{"data":1,"key":"k","wire":{"timestamp":1}},{"data":1,"key":""}]}`)
	})

	got, err := c.Pop(t.Context(), PopRequest{Queue: "q"})
	require.NoError(t, err)
	require.Equal(t, []byte{}, got.Messages[0].Item("q").Wire.Key)
	require.Nil(t, got.Messages[1].Wire.Key)
	require.Nil(t, got.Messages[2].Wire.Key)
	require.Nil(t, got.Messages[3].Wire)
}

func TestAContradictoryItemIsNotSent(t *testing.T) {
	t.Parallel()
	f, c := balancer(t, currentBroker)
	for _, item := range []Item{
		{Bytes: []byte{1}, Payload: []byte("1")},
		{Bytes: []byte{1}, Wire: &Wire{Encoding: EncodingText}},
		{Bytes: []byte{1}, Wire: &Wire{Encoding: EncodingNull}},
		{Bytes: []byte{1}, Wire: &Wire{Encoding: "hex"}},
	} {
		_, err := c.Push(t.Context(), []Item{item})
		require.ErrorIs(t, err, ErrInvalid)
		_, err = c.Timers(t.Context(), TimerAfter("k", 0, item))
		require.ErrorIs(t, err, ErrInvalid)
		_, err = c.Transact(t.Context(), Transaction{Push: []Item{item}})
		require.ErrorIs(t, err, ErrInvalid)
	}
	require.Empty(t, f.got())
}
