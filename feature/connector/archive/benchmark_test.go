package archive_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/s3test"
)

// BenchmarkArchive drains a backlog in 16 partitions to a store in memory, and compares that with one consumer that
// pops and acknowledges the same backlog in batches of 1,000. -short makes it a smoke test.
func BenchmarkArchive(b *testing.B) {
	batches := 496
	if testing.Short() {
		batches = 2
	}

	for _, compression := range []string{"gzip", "zstd"} {
		b.Run(compression, func(b *testing.B) {
			database := testkit.DurableDatabase(b).URL
			file := testkit.ConnectorsFile(b, "destinations: {d: {%s, queue: q, compression: %s, flushSeconds: 0.05}}",
				s3test.Keys(s3test.NewFake(b).URL), compression)
			c := testkit.NewClient(b, testkit.StartCluster(b, database, 1, file, s3test.NoMetadata)[0].URL)
			conn := testkit.ConnectTo(b, database)
			testkit.AwaitSQL(b, conn, "exists (select from waggle.consumer_group)")

			for b.Loop() {
				testkit.RunSQL(b, conn, "update waggle.consumer_group set paused = name = 'destination:d'")
				messages := pushBacklog(b, c, batches)
				plain := consume(b, c, messages)

				began := time.Now()
				testkit.RunSQL(b, conn, "update waggle.consumer_group set paused = false")
				testkit.AwaitSQL(b, conn,
					"sum(next_offset) = (select sum(count) from waggle.segment) from waggle.archive")
				archiving := time.Since(began)

				b.ReportMetric(float64(messages)/archiving.Seconds(), "messages/s")
				b.ReportMetric(plain.Seconds()/archiving.Seconds(), "of-consumer")
			}
		})
	}
}

func pushBacklog(b *testing.B, c *client.Client, batches int) (messages int) {
	items := make([]client.Item, 1000)
	for batch := range batches {
		for i := range items {
			items[i] = client.Item{Queue: "q", Partition: strconv.Itoa(batch % 16), Payload: testkit.BenchmarkPayload}
		}
		_, err := c.Push(b.Context(), items)
		require.NoError(b, err)
	}
	return batches * len(items)
}

func consume(b *testing.B, c *client.Client, messages int) time.Duration {
	began := time.Now()
	for messages > 0 {
		answer, err := c.Pop(b.Context(), client.PopRequest{Queue: "q", Batch: 1000, Wait: true})
		require.NoError(b, err)

		acks := make([]client.Ack, len(answer.Messages))
		for i := range acks {
			acks[i] = answer.Messages[i].Ack()
		}
		_, err = c.AckBatch(b.Context(), "", acks)
		require.NoError(b, err)
		messages -= len(acks)
	}
	return time.Since(began)
}
