package clienttest_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	. "waggle/test/clienttest"
)

func TestResultsDecideBetweenRetryAndDeadLetter(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 2), func(t *testing.T, q *queue) {
		for _, delivery := range []string{"key", "partition"} {
			t.Run(delivery, func(t *testing.T) { followResults(t, q.sibling(delivery).on(t), delivery) })
		}
	})
}

func followResults(t *testing.T, q *queue, delivery string) {
	fail := Run{Result: "fail"}
	snooze := Run{Result: "snooze", DelayMs: 100}
	q.setRetryLimit(2)
	q.push(
		newJob("recovers", "a", fail, fail), newJob("after recovers", "a"),
		newJob("exhausted", "b", fail, fail, fail), newJob("after exhausted", "b"),
		newJob("later", "c", Run{Result: "retryAfter", DelayMs: 700}), newJob("after later", "c"),
		newJob("snoozes", "d", snooze, snooze, snooze, snooze), newJob("after snoozes", "d"),
		newJob("hopeless", "e", Run{Result: "deadLetter"}), newJob("after hopeless", "e"),
	)

	worker := q.startWorker(Worker{Delivery: delivery, BackoffMs: 200})
	q.awaitSettled()
	worker.stop()

	require.Equal(t, map[string][]string{
		"a": {"recovers", "recovers", "recovers", "after recovers"},
		"b": {"exhausted", "exhausted", "exhausted", "after exhausted"},
		"c": {"later", "later", "after later"},
		"d": {"snoozes", "snoozes", "snoozes", "snoozes", "snoozes", "after snoozes"},
		"e": {"hopeless", "after hopeless"},
	}, idsByKey(worker.seen(Started)))
	require.Equal(t, []int{1, 2, 3}, attemptsOf(worker.seen(Started, "recovers")))
	require.Equal(t, []int{1}, attemptsOf(worker.seen(Started, "after recovers")))

	requireDelays(t, worker.seen(Started, "recovers"), 200, 400)
	requireDelays(t, worker.seen(Started, "later"), 700)
	requireDelays(t, worker.seen(Started, "snoozes"), 100, 100, 100, 100)

	letters := q.deadLetters()
	require.Equal(t, []string{"exhausted", "hopeless"}, slices.Sorted(maps.Keys(letters)))
	for _, reason := range letters {
		require.Contains(t, reason, Reason)
	}
}

// requireDelays checks the least time between consecutive starts.
func requireDelays(t *testing.T, starts []Event, delaysMs ...float64) {
	t.Helper()
	for i, delay := range delaysMs {
		require.GreaterOrEqual(t, starts[i+1].At-starts[i].At, delay-1, "delay %d of %s", i+1, starts[i].ID)
	}
}

func TestTheBrokerKeepsDelaysAndCountsOnlyFailures(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		const hourMs = 3_600_000
		q.push(
			newJob("fails", "a", Run{Result: "fail"}),
			newJob("later", "b", Run{Result: "retryAfter", DelayMs: 2 * hourMs}),
			newJob("snoozes", "c", Run{Result: "snooze", DelayMs: 3 * hourMs}),
			newJob("times out", "d", blocking),
		)

		worker := q.startWorker(Worker{BackoffMs: hourMs, HandlerTimeoutMs: 2_000})
		worker.await(4, Ended)
		eventually(t, "all jobs wait for their retry", func() bool { return q.open().Counts.RetryWait == 4 })
		worker.stop()

		for id, want := range map[string]struct{ hours, failures int }{
			"fails": {1, 1}, "later": {2, 1}, "snoozes": {3, 0}, "times out": {1, 1},
		} {
			waiting := q.openJob(id)
			require.InDelta(t, want.hours, time.Until(*waiting.RetryAt).Hours(), 0.05, id)
			require.Equal(t, want.failures, waiting.Failures, id)
		}
		require.Contains(t, q.openJob("fails").LastError, Reason)
		require.Equal(t, []string{"times out"}, idsOf(worker.seen(Cancelled)))
		require.Empty(t, worker.seen(Cancelled)[0].Error)
	})
}

func TestAnAckInATransactionSettlesTheJob(t *testing.T) {
	scenario(t)
	brokers := startBrokers(t, 1)
	eachQueue(t, brokers, func(t *testing.T, q *queue) {
		// The first handler continues past a renewal, which finds no job in its lease.
		receipts := q.sibling("receipts")
		q.push(newJob("continues", "a", Run{TransactTo: receipts.name, SleepMs: shortLeaseMs / 2}))

		network := newProxy(t, brokers[0])
		worker := q.through(network).startWorker(Worker{LeaseMs: shortLeaseMs, BackoffMs: 1})
		worker.await(1, Ended)

		q.push(
			newJob("returns", "a", Run{TransactTo: receipts.name}),
			newJob("throws", "b", Run{TransactTo: receipts.name, Result: "fail"}),
			newJob("plain", "c"),
		)
		q.awaitCompleted()
		worker.stop()

		require.ElementsMatch(t, []string{"continues", "returns", "throws", "plain"}, idsOf(worker.seen(Started)))
		require.ElementsMatch(t, []string{`"continues"`, `"returns"`, `"throws"`}, payloadsOf(receipts.stored()))
		require.Len(t, worker.seen(Committed), 3)
		require.Contains(t, network.acksSeen(), "plain")

		if q.subject.name != "go" { // see "Intended differences" in the package comment
			require.Empty(t, worker.seen(Cancelled))
			require.NotRegexp(t, "continues|returns|throws", network.acksSeen())
		}
	})
}

func TestATransactionUnderALostLeaseRollsBack(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		receipts := q.sibling("receipts")
		stale := Run{Block: true, IgnoreCancel: true, TransactTo: receipts.name}
		q.push(newJob("job", "a", stale, stale))
		worker := q.startWorker(Worker{LeaseMs: shortLeaseMs})
		worker.await(1, Started)

		_, err := q.client.Seek(t.Context(), client.SeekRequest{Group: group, Queue: q.name, To: new(time.Unix(1, 0))})
		require.NoError(t, err)
		require.Equal(t, "LeaseLostError", worker.await(1, Failed)[0].Error)

		worker.release()
		q.awaitCompleted()
		worker.stop()
		require.Len(t, worker.seen(Committed), 1)
		require.Equal(t, []string{`"job"`}, payloadsOf(receipts.stored()))
	})
}

func payloadsOf(records []client.Record) (payloads []string) {
	for _, record := range records {
		payloads = append(payloads, string(record.Data))
	}
	return payloads
}
