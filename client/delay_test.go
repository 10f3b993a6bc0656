package client

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestADelayThatABrokerIgnoresIsAnError(t *testing.T) {
	t.Parallel()
	for _, status := range []PushStatus{Queued, Buffered, Duplicate} {
		old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			if r.URL.Path == "/api/v1/transaction" {
				_, _ = fmt.Fprint(w, `{"success":true,"results":[{"type":"push","success":true}]}`)
				return
			}
			w.WriteHeader(http.StatusCreated)
			_, _ = fmt.Fprintf(w, `[{"status":%q}]`, status)
		}))
		t.Cleanup(old.Close)
		c, err := New(Config{URLs: []string{old.URL}})
		require.NoError(t, err)
		t.Cleanup(c.Close)
		items := []Item{{Queue: "q", Delay: time.Minute}}

		results, err := c.Push(t.Context(), items)
		require.ErrorIs(t, err, ErrDelayIgnored)
		require.ErrorIs(t, err, ErrUnsupported)
		require.Equal(t, status, results[0].Status)

		_, err = c.Transact(t.Context(), Transaction{Push: items})
		require.ErrorIs(t, err, ErrDelayIgnored)

		stream := NewStream[int](c, "q")
		require.ErrorIs(t, stream.Send(t.Context(), 1, WithDeliverAt(time.Now())), ErrDelayIgnored)
		require.NoError(t, stream.Send(t.Context(), 1))
	}
}

func TestDelaysAreEncodedWithoutBeingShortened(t *testing.T) {
	t.Parallel()
	at := time.Date(2031, 4, 5, 6, 7, 8, 9000, time.FixedZone("", 3600))
	for want, options := range map[string][]SendOption{
		``:                {WithDeliverAt(at), WithDelay(0)},
		`,"delayMs":1`:    {WithDelay(time.Nanosecond)},
		`,"delayMs":1500`: {WithDelay(1500 * time.Millisecond)},
		`,"deliverAt":"2031-04-05T05:07:08.000009Z"`: {WithDelay(time.Hour), WithDeliverAt(at)},
	} {
		item := withOptions(Item{}, options)
		require.Equal(t, want, string(appendDelay(nil, &item)))
	}
}
