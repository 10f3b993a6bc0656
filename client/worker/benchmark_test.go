package worker_test

import (
	"context"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/testkit"
)

// BenchmarkJobs drains b.N jobs with 500 handlers. Run it with -benchtime 20000x or more.
func BenchmarkJobs(b *testing.B) {
	for _, mode := range []client.DeliveryMode{worker.PerMessage, worker.PerKey} {
		for _, took := range []time.Duration{0, 10 * time.Millisecond, 100 * time.Millisecond} {
			b.Run(string(mode)+"/"+took.String(), func(b *testing.B) { drainJobs(b, mode, took) })
		}
	}
}

func drainJobs(b *testing.B, mode client.DeliveryMode, took time.Duration) {
	c := testkit.NewClient(b, testkit.StartCluster(b, testkit.DurableDatabase(b).URL, 1).URLs()...)
	for items := range slices.Chunk(numberedItems(b.N, func(i int) string { return strconv.Itoa(i % 10_000) }), 1000) {
		_, err := c.Push(b.Context(), items)
		require.NoError(b, err)
	}

	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	var handled atomic.Int64
	handler := worker.Handle(func(context.Context, message) error {
		testkit.Pace(took)
		if handled.Add(1) == int64(b.N) {
			b.StopTimer()
			stop()
		}
		return nil
	})

	b.ReportAllocs()
	b.ResetTimer()
	require.NoError(b, worker.Run(ctx, c, worker.Config{Queue: "q", Delivery: mode, Concurrency: 500}, handler))
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "jobs/s")
}
