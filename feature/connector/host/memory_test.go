package host_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// TestDestinationsWithoutAReceiverStayWithinTheirMemory gives each destination a backlog of 1.9 GB.
func TestDestinationsWithoutAReceiverStayWithinTheirMemory(t *testing.T) {
	longtest.Require(t)
	const partitions, each, size, perPush = 64, 500, 60_000, 50

	database := pgtest.New(t, pgtest.Finalized()).URL
	filler := testkit.StartCluster(t, database, 1)
	c := testkit.NewClient(t, filler.URLs()...)
	payload := fmt.Appendf(nil, "%q", strings.Repeat("x", size))
	items := make([]client.Item, perPush)
	for push := range partitions * each / perPush {
		for i := range items {
			items[i] = client.Item{Queue: "q", Partition: fmt.Sprint(push % partitions), Payload: payload}
		}
		_, err := c.Push(t.Context(), items)
		require.NoError(t, err)
	}
	filler[0].Kill()

	for _, destinations := range []int{1, 8} {
		t.Run(fmt.Sprint(destinations), func(t *testing.T) {
			var tried sync.Map
			var waiting atomic.Int64
			receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if _, again := tried.LoadOrStore(r.URL.Path+r.Header.Get("X-Message-Id"), true); !again {
					waiting.Add(1)
				}
				w.WriteHeader(http.StatusServiceUnavailable)
			}))
			t.Cleanup(receiver.Close)

			file := "destinations:\n"
			for i := range destinations {
				name := fmt.Sprintf("d%d-%d", destinations, i)
				file += fmt.Sprintf("  %s: {type: http, queue: q, baseUrl: %q}\n", name, receiver.URL+"/"+name)
			}
			broker := testkit.StartCluster(t, database, 1, testkit.ConnectorsFile(t, "%s", file))[0]

			var peak float64
			for range testkit.Polls(20*time.Second, 100*time.Millisecond) {
				peak = max(peak, broker.Metric(t, "process_resident_memory_bytes"))
			}
			t.Logf("peak RSS %.0f MB, %d partitions wait", peak/1e6, waiting.Load())
			require.Positive(t, waiting.Load())
			require.Positive(t, peak)
			require.Less(t, peak, 500e6)
		})
	}
}
