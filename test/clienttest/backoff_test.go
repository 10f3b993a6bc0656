package clienttest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	. "waggle/test/clienttest"
)

var deliveries = []string{"key", "message", "partition"}

// eachDelivery runs a subtest for each delivery mode, on a queue of its own.
func eachDelivery(t *testing.T, q *queue, test func(t *testing.T, q *queue, delivery string)) {
	for _, delivery := range deliveries {
		t.Run(delivery, func(t *testing.T) { test(t, q.sibling(delivery).on(t), delivery) })
	}
}

func TestTheMostSpecificDelayApplies(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) { eachDelivery(t, q, chooseDelays) })
}

func chooseDelays(t *testing.T, q *queue, delivery string) {
	const hourMs = 3_600_000
	// With both options equal, there is no jitter.
	queueBackoff := map[string]any{"retryBackoffMs": 5 * hourMs, "retryBackoffMaxMs": 5 * hourMs}
	fail := Run{Result: "fail"}

	cases := []struct {
		name   string
		worker Worker
		run    Run
		hours  int
	}{
		{"queue", Worker{}, fail, 5},
		{"timeout", Worker{HandlerTimeoutMs: 100}, blocking, 5},
		{"worker", Worker{BackoffMs: hourMs}, fail, 1},
		{"handler", Worker{}, Run{Result: "retryAfter", DelayMs: 2 * hourMs}, 2},
	}
	for _, c := range cases {
		q := q.sibling(c.name)
		q.configure(queueBackoff)
		q.push(newJob("job", "a", c.run))

		c.worker.Delivery = delivery
		worker := q.startWorker(c.worker)
		worker.await(1, Ended)
		worker.stop()
		require.InDelta(t, c.hours, q.retryWait(delivery).Hours(), 0.05, c.name)
	}
}

func TestTheDefaultBackoffAppliesIfTheQueueHasNone(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		eachDelivery(t, q, func(t *testing.T, q *queue, delivery string) {
			q.setRetryLimit(1)
			q.push(newJob("job", "a", Run{Result: "fail"}, Run{Result: "fail"}, Run{Result: "fail"}))
			worker := q.startWorker(Worker{Delivery: delivery})
			q.awaitSettled()

			// A replay has all its attempts again.
			_, err := q.client.ReplayDeadLetters(t.Context(), client.ReplayManyRequest{Queue: q.name})
			require.NoError(t, err)
			q.awaitCompleted()
			worker.stop()

			require.Equal(t, []int{1, 2, 1, 2}, attemptsOf(worker.seen(Started)))
			requireDelays(t, worker.seen(Started), 750, 0, 750)
		})
	})
}

// retryWait returns how long the queue's only job waits for its retry.
func (q *queue) retryWait(delivery string) time.Duration {
	q.t.Helper()
	var due *time.Time
	if delivery == "partition" {
		due = q.status().Partitions[0].RetryAt
	} else {
		due = q.openJob("job").RetryAt
	}
	require.NotNil(q.t, due, "the job does not wait for a retry")
	return time.Until(*due)
}
