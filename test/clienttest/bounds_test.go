package clienttest_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	. "waggle/test/clienttest"
)

func TestConcurrencyIsReachedAndNeverExceeded(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		// This is more than the default, and than Python's default thread pool has.
		const concurrency = 40
		jobs, ids := backlog(300, 1, Plan{Runs: []Run{{Block: true, SleepMs: 10}}})
		q.push(jobs...)

		worker := q.startWorker(Worker{Concurrency: concurrency})
		worker.await(concurrency, Started)
		watch(func() {
			require.LessOrEqual(t, q.open().Counts.Leased, int64(2*concurrency), "the worker hoards jobs")
		})

		worker.release()
		q.awaitCompleted()
		worker.stop()
		require.Equal(t, concurrency, worker.mostRunning())
		require.Equal(t, ids, idsByKey(worker.seen(Started)))
	})
}

func TestAWorkerHoldsAboutMaxBytes(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		const maxBytes, jobBytes = 1 << 20, 100 << 10
		jobs, _ := backlog(60, 1, Plan{Runs: []Run{blocking}, Padding: strings.Repeat("x", jobBytes)})
		q.push(jobs...)

		worker := q.startWorker(Worker{Concurrency: 100, MaxBytes: maxBytes})
		worker.await(maxBytes/jobBytes/2, Started)
		watch(func() { require.LessOrEqual(t, q.open().Counts.Leased*jobBytes, int64(maxBytes*3/2)) })

		q.push(job{id: "oversized", plan: Plan{Padding: strings.Repeat("x", 3*maxBytes)}})
		worker.release()
		q.awaitCompleted()
		worker.stop()
		require.Len(t, worker.seen(Started), len(jobs)+1)
	})
}

func TestMessageDeliveryRunsOneKeyConcurrently(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		jobs, _ := backlog(1, 5, Plan{Runs: []Run{blocking}})
		q.push(jobs...)

		worker := q.startWorker(Worker{Delivery: "message"})
		worker.await(len(jobs), Started)
		worker.release()
		q.awaitCompleted()
		worker.stop()
		require.Len(t, worker.seen(Started), len(jobs))
	})
}
