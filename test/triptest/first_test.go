package triptest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/internal/testkit/wiretap"
	"waggle/test/workload"
)

const (
	// samples is the number of queues on which a case runs. The lowest count is the one without background work.
	samples = 6
	// restTime lets an ack and the next long poll arrive.
	restTime = 150 * time.Millisecond
)

// firstCase is a message to each queue. Keys 0 to 2 have different partitions.
type firstCase struct {
	name        string
	broker, key int
}

// firstCases run in this order, with consumers only on broker 0.
var firstCases = []firstCase{
	{name: "first of its queue"},
	{name: "new partition", key: 1},
	{name: "queue new to the peer", broker: 1, key: 1},
	{name: "partition new to the peer", broker: 1},
	{name: "new partition through a peer", broker: 1, key: 2},
	{name: "warm"},
	{name: "warm through a peer", broker: 1},
}

// watchedSite counts the trips until each delivery.
type watchedSite struct {
	*site
	deliveries chan wiretap.Trips
}

func watchSite(t *testing.T, path workload.Path) *watchedSite {
	w := &watchedSite{deliveries: make(chan wiretap.Trips, 100)}
	w.site = startSite(t, path, samples, func(s *workload.Site, tap *wiretap.Tap) {
		s.OneConsumer = true
		s.OnDelivery = func() { w.deliveries <- tap.Take() }
	})
	testkit.Pace(settleTime)
	return w
}

// send returns the trips from a send to its delivery.
func (w *watchedSite) send(t *testing.T, m workload.Message) wiretap.Trips {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()

	testkit.Pace(restTime)
	w.tap.Take()
	require.NoError(t, w.Send(ctx, m))
	return w.next(t)
}

func (w *watchedSite) next(t *testing.T) wiretap.Trips {
	select {
	case trips := <-w.deliveries:
		return trips
	case <-time.After(testkit.Timeout):
		require.FailNow(t, "a message was not delivered")
		return nil
	}
}

// requireAtMost takes a sample of each queue, and compares the one with the fewest trips.
func requireAtMost(t *testing.T, name string, bound int, sample func(queue int) wiretap.Trips) {
	var fewest wiretap.Trips
	var counts []int
	for queue := range samples {
		trips := sample(queue)
		counts = append(counts, len(trips))
		if queue == 0 || len(trips) < len(fewest) {
			fewest = trips
		}
	}

	var listed strings.Builder
	for _, trip := range fewest {
		fmt.Fprintf(&listed, "\n  %v", trip)
	}
	t.Logf("%s: %d trips, of %v%s", name, len(fewest), counts, listed.String())
	assert.LessOrEqual(t, len(fewest), bound, name)
}

func TestTripsUntilDelivery(t *testing.T) {
	longtest.Require(t)
	for _, p := range deliveredPaths {
		t.Run(p.Name, func(t *testing.T) {
			w := watchSite(t, p)
			for i, c := range firstCases {
				if c.name == "warm" {
					w.visitPartitions(t)
				}
				requireAtMost(t, c.name, deliveryBounds[p.Name][i], func(queue int) wiretap.Trips {
					return w.send(t, workload.Message{Queue: queue, Broker: c.broker, Key: c.key})
				})
			}
		})
	}
}

// visitPartitions is for a path whose messages take turns over partitions. Both senders then know all of them.
func (w *watchedSite) visitPartitions(t *testing.T) {
	for n := range 2 * w.Partitions * samples {
		require.NoError(t, w.Send(t.Context(), workload.Message{Queue: n / 2 % samples, Broker: n % 2}))
		w.next(t)
	}
}

func TestTripsOfAFirstRetry(t *testing.T) {
	longtest.Require(t)
	failOnce := func(m client.Message) (bool, error) {
		if m.DeliveryAttempt == 1 {
			return false, errors.New("not yet")
		}
		return true, nil
	}

	for mode, bound := range retryBounds {
		t.Run(string(mode), func(t *testing.T) {
			jobs := workload.Jobs{Delivery: mode, Handle: failOnce, RetriesAtOnce: true}
			w := watchSite(t, workload.Path{Start: jobs.Start})
			requireAtMost(t, "from a failure to its retry", bound, func(queue int) wiretap.Trips {
				w.send(t, workload.Message{Queue: queue})
				return w.next(t)
			})
		})
	}
}

func TestTripsOfAFirstDelayedJob(t *testing.T) {
	longtest.Require(t)
	t.Run("timer", func(t *testing.T) {
		jobs := workload.Jobs{Delivery: client.PerKey, Delay: time.Millisecond}
		w := watchSite(t, workload.Path{Start: jobs.Start})
		for i, name := range []string{"first of its queue", "warm"} {
			requireAtMost(t, name, delayedBounds[i], func(queue int) wiretap.Trips {
				return w.send(t, workload.Message{Queue: queue})
			})
		}
	})
}

func TestTripsAfterABrokersStart(t *testing.T) {
	longtest.Require(t)
	t.Run("key", func(t *testing.T) {
		w := watchSite(t, workload.Path{Start: workload.Jobs{Delivery: client.PerKey}.Start})
		for queue := range samples {
			w.send(t, workload.Message{Queue: queue})
		}

		requireAtMost(t, "first job after a start", restartBound, func(queue int) wiretap.Trips {
			restarted := w.brokers[0]
			restarted.Signal(syscall.SIGTERM)
			restarted.ExitCode(t, testkit.Timeout)
			restarted.Restart(t)
			restarted.AwaitParked(t, samples)
			testkit.Pace(settleTime / 2)
			return w.send(t, workload.Message{Queue: queue})
		})
	})
}
