package timer_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/internal/testkit"
)

// BenchmarkTimerLateness schedules through a follower, and measures until a consumer there has the message.
func BenchmarkTimerLateness(b *testing.B) {
	database := testkit.DurableDatabase(b).URL
	brokers := append(
		testkit.StartCluster(b, database, 2),
		testkit.StartCluster(b, database, 1, "WAGGLE_NEVER_LEAD=true", "WAGGLE_NAME=follower")...,
	)
	brokers.AwaitMesh(b)
	c := testkit.NewClient(b, brokers[2].URL)
	for b.Loop() {
		late := make([]time.Duration, 300)
		for i := range late {
			delay := func(int) time.Duration { return rand.N(30 * time.Millisecond) }
			due := scheduleTimers(b, c, "q", 1, delay)[0].DeliverAt
			got, err := c.Pop(b.Context(), client.PopRequest{Queue: "q", Wait: true, AutoAck: true})
			require.NoError(b, err)
			require.NotNil(b, got)
			late[i] = time.Since(due)
		}
		b.ReportMetric(testkit.P99Milliseconds(late), "p99-ms")
	}
}

func BenchmarkTimerBurst(b *testing.B) {
	const burst = 100_000
	for _, pending := range []int{0, 1_000_000} {
		b.Run(fmt.Sprint("pending=", pending), func(b *testing.B) {
			database := testkit.DurableDatabase(b)
			c := testkit.NewClient(b, testkit.StartCluster(b, database.URL, 3).URLs()...)
			insert := func(queue string, n int, due string) {
				_, err := testkit.Connections(b, database.URL, 1)[0].Exec(b.Context(), `insert into waggle.timer
					select $1, $2, i, i % 16, i, gen_random_uuid(), '', $3, 200, false, false, false, now(),
						now() + $4::text::interval from generate_series(1, $5) i`,
					broker.DefaultTenant, queue, testkit.BenchmarkPayload, due, n)
				require.NoError(b, err)
			}
			insert("later", pending, "1 day")
			for b.Loop() {
				pushes := testkit.CallsPerSecond(b, 64, func(worker int) error {
					_, err := c.Push(
						b.Context(),
						[]client.Item{
							{Queue: "pushed", Partition: fmt.Sprint(worker), Payload: testkit.BenchmarkPayload},
						},
					)
					return err
				})
				insert("q", burst, "0")
				fired := testkit.FiredMessages(b, c, "q")
				require.Equal(b, burst, len(fired))
				slices.SortFunc(fired, func(x, y client.Message) int { return x.CreatedAt.Compare(y.CreatedAt) })
				rate := burst / fired[burst-1].CreatedAt.Sub(fired[0].CreatedAt).Seconds()
				b.ReportMetric(rate, "fired/s")
				b.ReportMetric(rate/pushes, "of-push")
			}
		})
	}
}
