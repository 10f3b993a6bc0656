package host_test

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/client"
	"waggle/internal/testkit"
)

// BenchmarkKafkaSource drains a topic with 1,000 keys, and compares that with one commit per message in a bare table.
func BenchmarkKafkaSource(b *testing.B) {
	const messages = 30_000
	topic, database := newKafkaTopic(b), testkit.DurableDatabase(b).URL
	testkit.StartCluster(
		b,
		database,
		1,
		testkit.ConnectorsFile(
			b,
			"sources: {in: {type: kafka, queue: q, topics: [t], groupId: g, bootstrapServers: %q}}",
			topic.address,
		),
	)
	conn, records := testkit.Connections(b, database, 1)[0], make([]*kgo.Record, messages)
	testkit.RunSQL(b, conn, `create table waggle.bare (id bigserial primary key, payload json)`)
	topic.produce(&kgo.Record{Value: testkit.BenchmarkPayload})
	testkit.AwaitSQL(b, conn, `exists (select from waggle.segment)`)
	for stored := 1 + messages; b.Loop(); stored += messages {
		bare := testkit.CallsPerSecond(b, 1, func(int) error {
			_, err := conn.Exec(b.Context(), `insert into waggle.bare (payload) values ($1)`, testkit.BenchmarkPayload)
			return err
		})
		for i := range records {
			records[i] = &kgo.Record{Key: fmt.Append(nil, i%1000), Value: testkit.BenchmarkPayload}
		}
		began := time.Now()
		topic.produce(records...)
		testkit.AwaitSQL(b, conn, fmt.Sprint(`sum(count) = `, stored, ` from waggle.segment`))
		rate := messages / time.Since(began).Seconds()
		b.ReportMetric(rate, "messages/s")
		b.ReportMetric(rate/bare, "of-bare")
	}
}

func BenchmarkHTTPDestination(b *testing.B) {
	var received atomic.Int64
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { received.Add(1) }))
	b.Cleanup(receiver.Close)
	c := testkit.NewClient(
		b,
		testkit.StartCluster(b, testkit.DurableDatabase(b).URL, 1, testkit.ConnectorsFile(
			b,
			"destinations: {d: {type: http, queue: q, concurrency: 16, baseUrl: %q}}",
			receiver.URL,
		)).
			URLs()...,
	)
	direct, items := http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 16}}, make([]client.Item, 1000)
	defer direct.CloseIdleConnections()
	for b.Loop() {
		bare := testkit.CallsPerSecond(b, 16, func(int) error {
			response, err := direct.Post(receiver.URL, "application/json", bytes.NewReader(testkit.BenchmarkPayload))
			if err != nil {
				return err
			}
			return response.Body.Close()
		})
		received.Store(-100_000)
		for range 100 {
			for i := range items {
				items[i] = client.Item{Queue: "q", Key: fmt.Sprint(i), Payload: testkit.BenchmarkPayload}
			}
			_, err := c.Push(b.Context(), items)
			require.NoError(b, err)
		}
		backlog, began := -received.Load(), time.Now()
		require.Eventually(b, func() bool { return received.Load() >= 0 }, time.Minute, 10*time.Millisecond)
		b.ReportMetric(float64(backlog)/time.Since(began).Seconds()/bare, "of-bare")
	}
}
