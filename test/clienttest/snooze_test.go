package clienttest_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	. "waggle/test/clienttest"
)

// snoozesThenFails plans ten snoozes and one failure.
func snoozesThenFails() []Run {
	return append(slices.Repeat([]Run{{Result: "snooze", DelayMs: 1}}, 10), Run{Result: "fail"})
}

func TestSnoozesDoNotLengthenTheDefaultBackoff(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 2), func(t *testing.T, q *queue) {
		q.push(newJob("job", "a", snoozesThenFails()...))
		worker := q.startWorker(Worker{})

		// The eleventh back-off would take minutes.
		starts := worker.await(12, Started)
		requireDelays(t, starts[10:], 750)
		require.Equal(t, 12, starts[11].Attempt, "the attempt counts every delivery")
	})
}

func TestOnlyFailuresLengthenAConfiguredBackoff(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 2), func(t *testing.T, q *queue) { eachDelivery(t, q, backOffAfterSnoozes) })
}

func backOffAfterSnoozes(t *testing.T, q *queue, delivery string) {
	const hourMs = 3_600_000
	for name, backoffMs := range map[string]int{"worker": hourMs, "queue": 0} {
		q := q.sibling(name)
		q.configure(map[string]any{
			"retryBackoffMs": hourMs, "retryBackoffMaxMs": 24 * hourMs, "retryLimit": 2, "deliveryLimit": 2,
		})
		firstFailure := []Run{{Result: "retryAfter", DelayMs: 1}}
		q.push(newJob("job", "a", slices.Concat(firstFailure, snoozesThenFails())...))

		worker := q.startWorker(Worker{Delivery: delivery, BackoffMs: backoffMs})
		worker.await(12, Ended)
		worker.stop()

		// The second failure waits for two hours, to which the queue adds up to a quarter.
		require.InDelta(t, 2.25, q.retryWait(delivery).Hours(), 0.3, name)
	}
}

func TestAHandBackAtAStopDoesNotLengthenTheBackoff(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		eachDelivery(t, q, func(t *testing.T, q *queue, delivery string) {
			q.push(newJob("job", "a", Run{Block: true, Result: "fail"}))
			stopped := q.startWorker(Worker{Delivery: delivery, StopTimeoutMs: 1})
			stopped.await(1, Started)
			stopped.stop()

			successor := q.startWorker(Worker{Delivery: delivery, BackoffMs: 3_600_000})
			successor.release()
			successor.await(1, Ended)
			successor.stop()
			require.InDelta(t, 1, q.retryWait(delivery).Hours(), 0.05)
		})
	})
}
