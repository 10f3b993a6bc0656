package scaletest_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/testkit"
	"waggle/internal/testkit/wiretap"
	"waggle/pg/pgtest"
)

const (
	jobsPerSecond = 50
	measureTime   = 10 * time.Second
	// settleTime lets a new broker end its frequent readings of the registry.
	settleTime = 16 * time.Second
)

// application is a set of queues with key delivery. It is the same for every size of cluster.
type application struct {
	name                          string
	queues, keysEach, workersEach int
}

// BenchmarkBrokers counts everything that a cluster sends, including its background work.
func BenchmarkBrokers(b *testing.B) {
	for _, size := range []int{3, 12, 30} {
		b.Run(fmt.Sprintf("%02d", size), func(b *testing.B) {
			server := pgtest.NewServer(b, map[string]string{"max_connections": "400"})
			c := &measuredCluster{tap: wiretap.New(b, pgtest.New(b, pgtest.On(server), pgtest.Finalized()).URL)}
			c.brokers = testkit.StartCluster(b, c.tap.URL(), size)
			c.brokers.AwaitMesh(b)
			for _, m := range c.brokers {
				c.clients = append(c.clients, testkit.NewClient(b, m.URL))
			}
			testkit.Pace(settleTime)

			b.Run("idle", func(b *testing.B) {
				c.measure(b, "broker/s", float64(size)*measureTime.Seconds(), func() { testkit.Pace(measureTime) })
			})
			for _, a := range []application{{"one-queue", 1, 40, 30}, {"many-queues", 20, 2, 3}} {
				b.Run(a.name, func(b *testing.B) { c.run(b, a) })
			}
		})
	}
}

type measuredCluster struct {
	tap     *wiretap.Tap
	brokers testkit.Cluster
	clients []*client.Client
}

func (c *measuredCluster) run(b *testing.B, a application) {
	handled := c.startWorkers(b, a)
	var sending errgroup.Group
	var sent int
	send := func(broker, queue, key int) {
		sent++
		name := fmt.Sprint(a.name, queue)
		stream := client.NewStream[time.Time](c.clients[broker], name, client.WithKey(fmt.Sprint(key)))
		sending.Go(func() error { return stream.Send(b.Context(), time.Now()) })
	}
	await := func() (latencies []time.Duration) {
		require.NoError(b, sending.Wait())
		for ; sent > 0; sent-- {
			select {
			case latency := <-handled:
				latencies = append(latencies, latency)
			case <-time.After(testkit.Timeout):
				b.Fatalf("%d jobs have not run", sent)
			}
		}
		return latencies
	}

	for broker := range c.clients {
		for n := range a.queues * a.keysEach {
			send(broker, n/a.keysEach, n%a.keysEach)
		}
		await()
	}

	c.tap.Delay(time.Millisecond)
	defer c.tap.Delay(0)
	jobs := jobsPerSecond * measureTime.Seconds()
	random := rand.New(rand.NewPCG(1, 1))
	c.measure(b, "job", jobs, func() {
		began := time.Now()
		for n := range int(jobs) {
			testkit.AwaitTime(began.Add(time.Duration(n) * time.Second / jobsPerSecond))
			send(random.IntN(len(c.clients)), random.IntN(a.queues), random.IntN(a.keysEach))
		}
		latencies := await()
		slices.Sort(latencies)
		b.ReportMetric(1000*latencies[len(latencies)/2].Seconds(), "median-ms")
		b.ReportMetric(testkit.P99Milliseconds(latencies), "p99-ms")
	})
}

// startWorkers spreads the workers evenly over the brokers, and returns the latency of each job.
func (c *measuredCluster) startWorkers(b *testing.B, a application) <-chan time.Duration {
	handled := make(chan time.Duration, 10_000)
	handler := worker.Handle(func(_ context.Context, m worker.Message[time.Time]) error {
		handled <- time.Since(m.Value)
		return nil
	})

	var running sync.WaitGroup
	b.Cleanup(running.Wait)
	for n := range a.queues * a.workersEach {
		config := worker.Config{
			Queue: fmt.Sprint(a.name, n/a.workersEach), Group: "g", Delivery: client.PerKey,
			Logger: slog.New(slog.DiscardHandler),
		}
		running.Go(func() { assert.NoError(b, worker.Run(b.Context(), c.clients[n%len(c.clients)], config, handler)) })
	}
	return handled
}

// measure reports what the cluster spends during work, divided by count.
func (c *measuredCluster) measure(b *testing.B, unit string, count float64, work func()) {
	before := c.totals(b)
	c.tap.Take()
	work()
	trips := c.tap.Take()
	after := c.totals(b)
	grown := func(metric string) float64 { return (after[metric] - before[metric]) / count }

	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(trips.Statements())/count, "statements/"+unit)
	b.ReportMetric(grown("waggle_mesh_frames_out_total"), "frames/"+unit)
	b.ReportMetric(1000*grown("process_cpu_seconds_total"), "cpu-ms/"+unit)
	b.ReportMetric(after["process_resident_memory_bytes"]/1e6/float64(len(c.brokers)), "MB/broker")
	if testing.Verbose() {
		b.Log("\n" + trips.Summary())
	}
}

// totals sums each metric over its labels and over the brokers.
func (c *measuredCluster) totals(b *testing.B) map[string]float64 {
	totals := map[string]float64{}
	for _, m := range c.brokers {
		for line := range strings.Lines(testkit.Call(b, http.MethodGet, m.URL+"/metrics/prometheus", "").Body) {
			fields := strings.Fields(line)
			if len(fields) < 2 || fields[0] == "#" {
				continue
			}

			name, _, _ := strings.Cut(fields[0], "{")
			value, err := strconv.ParseFloat(fields[len(fields)-1], 64)
			require.NoError(b, err)
			totals[name] += value
		}
	}
	return totals
}
