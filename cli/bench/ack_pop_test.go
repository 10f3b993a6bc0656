package bench

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
)

func TestAckPoppersSendTheRequestsThatTheyAreNamedFor(t *testing.T) {
	t.Parallel()
	broker, err := url.Parse(startCluster(t, newMemory(), 1).Brokers[0].HTTP)
	require.NoError(t, err)

	var requests atomic.Int64
	proxy := httputil.NewSingleHostReverseProxy(broker)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		proxy.ServeHTTP(w, r)
	}))
	defer server.Close()

	c, err := client.New(client.Config{URLs: []string{server.URL}})
	require.NoError(t, err)
	defer c.Close()
	to, err := newTarget(Broker{HTTP: server.URL}, "", "")
	require.NoError(t, err)

	pop := client.PopRequest{Queue: "q", Batch: 1}
	for i, test := range []struct {
		consumer ackPopper
		requests int64
	}{
		{newWireAckPopper(to, "q", time.Now().Add(time.Hour)), 3},
		{&clientAckPopper{client: c, pop: pop}, 3},
		{&clientAckPopper{client: c, pop: pop, separate: true}, 5},
	} {
		marks := []string{strings.Repeat("a", markBytes), strings.Repeat("b", markBytes)}
		for _, mark := range marks {
			item := client.Item{Queue: "q", TransactionID: mark, Payload: []byte(`{"bench":"` + mark + `"}`)}
			_, err := c.Push(t.Context(), []client.Item{item})
			require.NoError(t, err)
		}

		// The partition yields its next message only after the ack of the previous one.
		requests.Store(0)
		for _, want := range append(marks, "") {
			mark, err := test.consumer.next(t.Context())
			require.NoError(t, err, i)
			require.Equal(t, want, string(mark), i)
		}
		require.Equal(t, test.requests, requests.Load(), i)
		test.consumer.close()
	}
}
