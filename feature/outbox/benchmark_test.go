package outbox_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
)

const fillOutbox = `insert into waggle.%s (topic, key, payload) select 'q', i %% $1, $2 from generate_series(1, $3) i`

func BenchmarkOutboxDrain(b *testing.B) {
	for _, shape := range []struct {
		rows, keys int
		held       bool
	}{{50_000, 1000, false}, {50_000, 1, false}, {500_000, 1000, false}, {500_000, 1000, true}} {
		b.Run(fmt.Sprintf("rows=%d,keys=%d,held=%t", shape.rows, shape.keys, shape.held), func(b *testing.B) {
			database := testkit.DurableDatabase(b).URL
			m, conns := testkit.StartCluster(b, database, 1)[0], testkit.Connections(b, database, 2)
			testkit.RunSQL(
				b,
				conns[0],
				`create table waggle.bare (like waggle.outbox including all);
				create table waggle.moved (like waggle.outbox, primary key (sequence))`,
			)
			testkit.RunSQL(b, conns[0], fmt.Sprintf(fillOutbox, "bare"), shape.keys, testkit.BenchmarkPayload, 50_000)
			began := time.Now()
			for range 50 {
				testkit.RunSQL(
					b,
					conns[0],
					`with d as (delete from waggle.bare
						where sequence = any(array(select sequence from waggle.bare order by 1 limit 1000)) returning *)
					insert into waggle.moved select * from d`,
				)
			}
			bare := 50_000 / time.Since(began).Seconds()
			if shape.held {
				testkit.RunSQL(b, conns[1], `begin isolation level repeatable read; select 1`)
			}
			for b.Loop() {
				testkit.RunSQL(
					b,
					conns[0],
					fmt.Sprintf(fillOutbox, "outbox"),
					shape.keys,
					testkit.BenchmarkPayload,
					shape.rows,
				)
				testkit.AwaitSQL(b, conns[0], `max(sequence) is null from waggle.outbox`)
				got := testkit.ReceiveMessages(b, testkit.NewClient(b, m.URL), "q", shape.rows)
				byTime := func(x, y client.Message) int { return x.CreatedAt.Compare(y.CreatedAt) }
				rate := float64(
					shape.rows,
				) / slices.MaxFunc(got, byTime).
					CreatedAt.Sub(slices.MinFunc(got, byTime).CreatedAt).
					Seconds()
				b.ReportMetric(rate, "rows/s")
				b.ReportMetric(rate/bare, "of-bare")
			}
		})
	}
}

func BenchmarkOutboxLive(b *testing.B) {
	database := testkit.DurableDatabase(b).URL
	c, conns := testkit.NewClient(
		b,
		testkit.StartCluster(b, database, 3).URLs()...,
	), testkit.Connections(
		b,
		database,
		16,
	)
	latency := func(samples int, pause time.Duration) float64 {
		took := make([]time.Duration, samples)
		for i := range took {
			testkit.Pause(pause, pause+pause/4)
			testkit.RunSQL(b, conns[0], `insert into waggle.outbox (topic, payload) values ('latency', '1')`)
			began := time.Now()
			testkit.ReceiveMessages(b, c, "latency", 1)
			took[i] = time.Since(began)
		}
		return testkit.P99Milliseconds(took)
	}
	latency(1, time.Millisecond)
	for b.Loop() {
		b.ReportMetric(latency(10, time.Second), "idle-max-ms")
		b.ReportMetric(latency(300, time.Millisecond), "p99-ms")
		rate := testkit.CallsPerSecond(b, len(conns), func(worker int) error {
			_, err := conns[worker].Exec(
				b.Context(),
				`insert into waggle.outbox (topic, key, payload) values ('q', $1, $2)`,
				fmt.Sprint(rand.IntN(1000)),
				testkit.BenchmarkPayload,
			)
			return err
		})
		var backlog float64
		require.NoError(b, conns[0].QueryRow(b.Context(), `select count(*) from waggle.outbox`).Scan(&backlog))
		b.ReportMetric(rate, "inserts/s")
		b.ReportMetric(1000*backlog/rate, "backlog-ms")
	}
}
