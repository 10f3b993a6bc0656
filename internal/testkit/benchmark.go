package testkit

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/pg/pgtest"
)

// BenchmarkPayload is a JSON string of 200 bytes.
var BenchmarkPayload = []byte(`"` + strings.Repeat("x", 198) + `"`)

// DurableDatabase returns a finalized database on a server that syncs its commits.
func DurableDatabase(b *testing.B) *pgtest.Database {
	return pgtest.New(b, pgtest.Finalized(), pgtest.On(DurableServer(b)))
}

// DurableServer returns a server that syncs its commits.
func DurableServer(b *testing.B) *pgtest.Server {
	return pgtest.NewServer(b, map[string]string{"fsync": "on", "synchronous_commit": "on", "full_page_writes": "on"})
}

// CallsPerSecond runs closed-loop workers for three seconds.
func CallsPerSecond(b *testing.B, workers int, call func(worker int) error) float64 {
	var calls atomic.Int64
	var running errgroup.Group
	began := time.Now()
	for worker := range workers {
		running.Go(func() (err error) {
			for ; err == nil && time.Since(began) < 3*time.Second; calls.Add(1) {
				err = call(worker)
			}
			return err
		})
	}
	require.NoError(b, running.Wait())
	return float64(calls.Load()) / time.Since(began).Seconds()
}

// P99Milliseconds sorts the samples and returns their 99th percentile.
func P99Milliseconds(samples []time.Duration) float64 {
	slices.Sort(samples)
	return samples[len(samples)*99/100].Seconds() * 1000
}
