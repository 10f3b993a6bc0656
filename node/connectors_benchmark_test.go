package node_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/client"
)

const fillOutbox = `insert into waggle.%s (topic, key, payload) select 'q', i %% $1, $2 from generate_series(1, $3) i`

func BenchmarkOutboxDrain(b *testing.B) {
	for _, shape := range []struct {
		rows, keys int
		held       bool
	}{{50_000, 1000, false}, {50_000, 1, false}, {500_000, 1000, false}, {500_000, 1000, true}} {
		b.Run(fmt.Sprintf("rows=%d,keys=%d,held=%t", shape.rows, shape.keys, shape.held), func(b *testing.B) {
			database := durableDatabase(b).URL
			m, conns := startCluster(b, database, 1)[0], connections(b, database, 2)
			runSQL(b, conns[0], `create table waggle.bare (like waggle.outbox including all); create table waggle.moved (like waggle.outbox, primary key (sequence))`)
			runSQL(b, conns[0], fmt.Sprintf(fillOutbox, "bare"), shape.keys, benchmarkPayload, 50_000)
			began := time.Now()
			for range 50 {
				runSQL(b, conns[0], `with d as (delete from waggle.bare where sequence = any(array(select sequence from waggle.bare order by 1 limit 1000)) returning *)
					insert into waggle.moved select * from d`)
			}
			bare := 50_000 / time.Since(began).Seconds()
			if shape.held {
				runSQL(b, conns[1], `begin isolation level repeatable read; select 1`)
			}
			for b.Loop() {
				runSQL(b, conns[0], fmt.Sprintf(fillOutbox, "outbox"), shape.keys, benchmarkPayload, shape.rows)
				awaitSQL(b, conns[0], `max(sequence) is null from waggle.outbox`)
				got := receiveMessages(b, newClient(b, m.url), "q", shape.rows)
				byTime := func(x, y client.Message) int { return x.CreatedAt.Compare(y.CreatedAt) }
				rate := float64(shape.rows) / slices.MaxFunc(got, byTime).CreatedAt.Sub(slices.MinFunc(got, byTime).CreatedAt).Seconds()
				b.ReportMetric(rate, "rows/s")
				b.ReportMetric(rate/bare, "of-bare")
			}
		})
	}
}

func BenchmarkOutboxLive(b *testing.B) {
	database := durableDatabase(b).URL
	c, conns := newClient(b, startCluster(b, database, 3).urls()...), connections(b, database, 16)
	latency := func(samples int, pause time.Duration) float64 {
		took := make([]time.Duration, samples)
		for i := range took {
			time.Sleep(pause + rand.N(pause/4))
			runSQL(b, conns[0], `insert into waggle.outbox (topic, payload) values ('latency', '1')`)
			began := time.Now()
			receiveMessages(b, c, "latency", 1)
			took[i] = time.Since(began)
		}
		return p99Milliseconds(took)
	}
	latency(1, time.Millisecond)
	for b.Loop() {
		b.ReportMetric(latency(10, time.Second), "idle-max-ms")
		b.ReportMetric(latency(300, time.Millisecond), "p99-ms")
		rate := callsPerSecond(b, len(conns), func(worker int) error {
			_, err := conns[worker].Exec(b.Context(), `insert into waggle.outbox (topic, key, payload) values ('q', $1, $2)`, fmt.Sprint(rand.IntN(1000)), benchmarkPayload)
			return err
		})
		var backlog float64
		require.NoError(b, conns[0].QueryRow(b.Context(), `select count(*) from waggle.outbox`).Scan(&backlog))
		b.ReportMetric(rate, "inserts/s")
		b.ReportMetric(1000*backlog/rate, "backlog-ms")
	}
}

// BenchmarkKafkaSource drains a topic with 1,000 keys, and compares that with one commit per message in a bare table.
func BenchmarkKafkaSource(b *testing.B) {
	const messages = 30_000
	topic, database := newKafkaTopic(b), durableDatabase(b).URL
	startCluster(b, database, 1, connectorsFile(b, "sources: {in: {type: kafka, queue: q, topics: [t], groupId: g, bootstrapServers: %q}}", topic.address))
	conn, records := connections(b, database, 1)[0], make([]*kgo.Record, messages)
	runSQL(b, conn, `create table waggle.bare (id bigserial primary key, payload json)`)
	topic.produce(&kgo.Record{Value: benchmarkPayload})
	awaitSQL(b, conn, `exists (select from waggle.segment)`)
	for stored := 1 + messages; b.Loop(); stored += messages {
		bare := callsPerSecond(b, 1, func(int) error {
			_, err := conn.Exec(b.Context(), `insert into waggle.bare (payload) values ($1)`, benchmarkPayload)
			return err
		})
		for i := range records {
			records[i] = &kgo.Record{Key: fmt.Append(nil, i%1000), Value: benchmarkPayload}
		}
		began := time.Now()
		topic.produce(records...)
		awaitSQL(b, conn, fmt.Sprint(`sum(count) = `, stored, ` from waggle.segment`))
		rate := messages / time.Since(began).Seconds()
		b.ReportMetric(rate, "messages/s")
		b.ReportMetric(rate/bare, "of-bare")
	}
}

func BenchmarkHTTPDestination(b *testing.B) {
	var received atomic.Int64
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { received.Add(1) }))
	b.Cleanup(receiver.Close)
	c := newClient(b, startCluster(b, durableDatabase(b).URL, 1, connectorsFile(b, "destinations: {d: {type: http, queue: q, concurrency: 16, baseUrl: %q}}", receiver.URL)).urls()...)
	direct, items := http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 16}}, make([]client.Item, 1000)
	defer direct.CloseIdleConnections()
	for b.Loop() {
		bare := callsPerSecond(b, 16, func(int) error {
			response, err := direct.Post(receiver.URL, "application/json", bytes.NewReader(benchmarkPayload))
			if err != nil {
				return err
			}
			return response.Body.Close()
		})
		received.Store(-100_000)
		for range 100 {
			for i := range items {
				items[i] = client.Item{Queue: "q", Key: fmt.Sprint(i), Payload: benchmarkPayload}
			}
			_, err := c.Push(b.Context(), items)
			require.NoError(b, err)
		}
		backlog, began := -received.Load(), time.Now()
		require.Eventually(b, func() bool { return received.Load() >= 0 }, time.Minute, 10*time.Millisecond)
		b.ReportMetric(float64(backlog)/time.Since(began).Seconds()/bare, "of-bare")
	}
}
