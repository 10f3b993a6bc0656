package node_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/broker"
	"waggle/client"
	"waggle/pg/pgtest"
)

var benchmarkPayload = []byte(`"` + strings.Repeat("x", 198) + `"`)

// durableDatabase returns a finalized database on a server that syncs its commits.
func durableDatabase(b *testing.B) *pgtest.Database {
	return pgtest.New(b, pgtest.Finalized(), pgtest.On(pgtest.NewServer(b, map[string]string{"fsync": "on", "synchronous_commit": "on", "full_page_writes": "on"})))
}

func connections(t testing.TB, url string, n int) []*pgx.Conn {
	conns := make([]*pgx.Conn, n)
	for i := range conns {
		var err error
		conns[i], err = pgx.Connect(t.Context(), url)
		require.NoError(t, err)
		t.Cleanup(func() { _ = conns[i].Close(context.Background()) })
	}
	return conns
}

// callsPerSecond runs closed-loop workers for three seconds.
func callsPerSecond(b *testing.B, workers int, call func(worker int) error) float64 {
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

func p99Milliseconds(samples []time.Duration) float64 {
	slices.Sort(samples)
	return samples[len(samples)*99/100].Seconds() * 1000
}

func BenchmarkKeyValuePut(b *testing.B) {
	database := durableDatabase(b)
	c, conns := newClient(b, startCluster(b, database.URL, 3).urls()...), connections(b, database.URL, 16)
	_, err := conns[0].Exec(b.Context(), `create table waggle.bare (key text primary key, value bytea)`)
	require.NoError(b, err)
	for b.Loop() {
		bare := callsPerSecond(b, len(conns), func(worker int) error {
			_, err := conns[worker].Exec(b.Context(), `insert into waggle.bare values ($1, $2) on conflict (key) do update set value = $2`, fmt.Sprint(rand.IntN(10_000)), benchmarkPayload)
			return err
		})
		puts := callsPerSecond(b, len(conns), func(int) error {
			_, err := c.KV(b.Context(), client.KVPut("n", fmt.Sprint(rand.IntN(10_000)), benchmarkPayload))
			return err
		})
		b.ReportMetric(puts, "puts/s")
		b.ReportMetric(puts/bare, "of-upsert")
	}
}

// BenchmarkTimerLateness schedules through a follower, and measures until a consumer there has the message.
func BenchmarkTimerLateness(b *testing.B) {
	database := durableDatabase(b).URL
	brokers := append(startCluster(b, database, 2), startCluster(b, database, 1, "WAGGLE_NEVER_LEAD=true", "WAGGLE_NAME=follower")...)
	brokers.awaitMesh(b)
	c := newClient(b, brokers[2].url)
	for b.Loop() {
		late := make([]time.Duration, 300)
		for i := range late {
			due := scheduleTimers(b, c, "q", 1, func(int) time.Duration { return rand.N(30 * time.Millisecond) })[0].DeliverAt
			got, err := c.Pop(b.Context(), client.PopRequest{Queue: "q", Wait: true, AutoAck: true})
			require.NoError(b, err)
			require.NotNil(b, got)
			late[i] = time.Since(due)
		}
		b.ReportMetric(p99Milliseconds(late), "p99-ms")
	}
}

func BenchmarkTimerBurst(b *testing.B) {
	const burst = 100_000
	for _, pending := range []int{0, 1_000_000} {
		b.Run(fmt.Sprint("pending=", pending), func(b *testing.B) {
			database := durableDatabase(b)
			c := newClient(b, startCluster(b, database.URL, 3).urls()...)
			insert := func(queue string, n int, due string) {
				_, err := connections(b, database.URL, 1)[0].Exec(b.Context(), `insert into waggle.timer
					select $1, $2, i, i % 16, i, gen_random_uuid(), '', $3, 200, false, false, false, now(), now() + $4::text::interval from generate_series(1, $5) i`,
					broker.DefaultTenant, queue, benchmarkPayload, due, n)
				require.NoError(b, err)
			}
			insert("later", pending, "1 day")
			for b.Loop() {
				pushes := callsPerSecond(b, 64, func(worker int) error {
					_, err := c.Push(b.Context(), []client.Item{{Queue: "pushed", Partition: fmt.Sprint(worker), Payload: benchmarkPayload}})
					return err
				})
				insert("q", burst, "0")
				fired := firedMessages(b, c, "q")
				require.Equal(b, burst, len(fired))
				slices.SortFunc(fired, func(x, y client.Message) int { return x.CreatedAt.Compare(y.CreatedAt) })
				rate := burst / fired[burst-1].CreatedAt.Sub(fired[0].CreatedAt).Seconds()
				b.ReportMetric(rate, "fired/s")
				b.ReportMetric(rate/pushes, "of-push")
			}
		})
	}
}
