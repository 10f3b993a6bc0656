package triptest_test

import (
	"cmp"
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/internal/testkit/wiretap"
	"waggle/test/workload"
)

const (
	busyQueues = 50
	rate       = 200 // messages per second
	loadTime   = 5 * time.Second

	fewQueues, manyQueues = 5, 500
	// settleTime lets the work that follows a start or a message end before an idle cluster is measured.
	settleTime = 6 * time.Second
	// idleTime is long enough for every long poll to end and be repeated.
	idleTime = 30 * time.Second
)

func TestMain(m *testing.M) { testkit.Main(m) }

func TestTripsPerMessage(t *testing.T) {
	longtest.Require(t)
	for _, p := range paths {
		t.Run(p.Name, func(t *testing.T) {
			s := startSite(t, p, busyQueues)
			s.warmUp(t, busyQueues, brokerCount)
			s.warmUp(t, busyQueues, cmp.Or(s.Partitions, keysPerQueue)*brokerCount)

			s.tap.Delay(time.Millisecond)
			s.tap.Take()
			messages := s.run(t, loadTime)
			trips := s.tap.Take()

			tripsEach := float64(len(trips)) / float64(messages)
			statementsEach := float64(trips.Statements()) / float64(messages)
			t.Logf("%s: %.2f trips and %.2f statements per message, of %d messages\n%s",
				p.Name, tripsEach, statementsEach, messages, trips.Summary())
			assert.LessOrEqual(t, tripsEach, bounds[p.Name].trips, "trips per message")
			assert.LessOrEqual(t, statementsEach, bounds[p.Name].statements, "statements per message")
		})
	}
}

// TestIdleQueues compares two clusters whose queues have each delivered one message.
func TestIdleQueues(t *testing.T) {
	longtest.Require(t)
	for _, p := range paths {
		t.Run(p.Name, func(t *testing.T) {
			few := startSite(t, p, fewQueues)
			few.warmUp(t, fewQueues, 1)
			many := startSite(t, p, manyQueues)
			many.warmUp(t, manyQueues, 1)
			testkit.Pace(settleTime)

			few.tap.Take()
			many.tap.Take()
			testkit.Pace(idleTime)
			ofFew, ofMany := few.tap.Take(), many.tap.Take()

			base := logIdle(t, p, fewQueues, ofFew)
			growth := logIdle(t, p, manyQueues, ofMany) - base
			require.LessOrEqual(t, growth, bounds[p.Name].idleGrowth, "additional statements per second")
		})
	}
}

// logIdle logs the trips of an idle cluster, and returns its statements per second.
func logIdle(t *testing.T, p workload.Path, queues int, trips wiretap.Trips) float64 {
	perSecond := float64(trips.Statements()) / idleTime.Seconds()
	t.Logf("%s: %.1f trips and %.1f statements per second, with %d idle queues\n%s",
		p.Name, float64(len(trips))/idleTime.Seconds(), perSecond, queues, trips.Summary())
	return perSecond
}

// warmUp sends some messages to each queue, and waits for them. The brokers then have the partitions and groups cached.
func (s *site) warmUp(t *testing.T, queues, each int) {
	before := s.Arrived()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()

	sending, ctx := errgroup.WithContext(ctx)
	sending.SetLimit(50)
	for queue := range queues {
		for n := range each {
			m := workload.Message{Queue: queue, Broker: (queue + n) % brokerCount, Key: n / brokerCount}
			sending.Go(func() error { return s.Send(ctx, m) })
		}
	}
	require.NoError(t, sending.Wait())
	s.Await(t, before+queues*each)
}

// run sends at a fixed rate, whether or not earlier sends have returned. It returns their number once all have arrived.
func (s *site) run(t *testing.T, duration time.Duration) int {
	before := s.Arrived()
	messages := int(duration.Seconds() * rate)
	random := rand.New(rand.NewPCG(1, 1))

	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()

	var sending errgroup.Group
	began := time.Now()
	for n := range messages {
		testkit.AwaitTime(began.Add(time.Duration(n) * time.Second / rate))
		m := workload.Message{
			Queue: random.IntN(busyQueues), Broker: random.IntN(brokerCount), Key: random.IntN(keysPerQueue),
		}
		sending.Go(func() error { return s.Send(ctx, m) })
	}
	require.NoError(t, sending.Wait())

	s.Await(t, before+messages)
	return messages
}
