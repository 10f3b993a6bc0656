package dashboard_test

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func loadPage(b *testing.B, address string) time.Duration {
	began := time.Now()
	response, err := http.Get(address)
	require.NoError(b, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	require.NoError(b, err)
	require.Equal(b, http.StatusOK, response.StatusCode, "%s", body)
	return time.Since(began)
}

// BenchmarkDashboardPages reports the median of three loads. Every partition has a pending message. Every queue has
// the group of SQS consumers, whose messages its page counts.
func BenchmarkDashboardPages(b *testing.B) {
	for _, size := range [][2]int{{10_000, 1}, {1, 100_000}} {
		b.Run(fmt.Sprintf("queues=%d,partitions=%d", size[0], size[1]), func(b *testing.B) {
			database := pgtest.New(b, pgtest.Finalized()).URL
			m := testkit.StartCluster(b, database, 1, "METRICS_FLUSH_MS=5s")[0]
			c, items := testkit.NewClient(b, m.URL), make([]client.Item, size[0]*size[1])
			for i := range items {
				items[i] = client.Item{
					Queue:     fmt.Sprint("q", i%size[0]),
					Partition: fmt.Sprint(i % size[1]),
					Payload:   testkit.BenchmarkPayload,
				}
			}
			for batch := range slices.Chunk(items, 500) {
				_, err := c.Push(b.Context(), batch)
				require.NoError(b, err)
			}
			_, err := c.Pop(b.Context(), client.PopRequest{Queue: "q0"})
			require.NoError(b, err)
			for i := range size[0] {
				_, err := c.ConfigureGroup(b.Context(), client.ConfigureGroupRequest{
					Queue: fmt.Sprint("q", i), Group: "sqs", Mode: "all", Delivery: client.PerMessage,
				})
				require.NoError(b, err)
			}
			testkit.RunSQL(b, testkit.Connections(b, database, 1)[0], "vacuum analyze")
			var slowest time.Duration
			for b.Loop() {
				for _, page := range []string{"", "queues", "queue?queue=q0", "messages", "groups", "group?queue=q0", "dead-letters", "cluster"} {
					address := m.URL + "/ui/" + page
					took := []time.Duration{loadPage(b, address), loadPage(b, address), loadPage(b, address)}
					slices.Sort(took)
					slowest = max(slowest, took[2])
					b.ReportMetric(float64(slowest.Milliseconds()), "slowest-ms")
					name, _, _ := strings.Cut(cmp.Or(page, "overview"), "?")
					b.ReportMetric(float64(took[1].Milliseconds()), name+"-ms")
				}
			}
		})
	}
}
