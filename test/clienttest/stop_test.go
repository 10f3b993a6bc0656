package clienttest_test

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	. "waggle/test/clienttest"
)

func TestAStopUnderLoadRepeatsNothingAndHoldsNothing(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 2), func(t *testing.T, q *queue) {
		for _, delivery := range []string{"key", "message", "partition"} {
			t.Run(delivery, func(t *testing.T) { stopUnderLoad(t, q.sibling(delivery).on(t), delivery) })
		}
	})
}

func stopUnderLoad(t *testing.T, q *queue, delivery string) {
	// Quick jobs make the worker fetch ahead. The later ones block, so the stop finds running and unstarted jobs.
	const keys, concurrency = 50, 8
	jobs, ids := backlog(keys, 8, Plan{Runs: []Run{{SleepMs: 2}}})
	for i := 4 * keys; i < len(jobs); i++ {
		jobs[i].plan.Runs = []Run{{Block: true, SleepMs: 100}}
	}
	q.push(jobs...)

	stopping := q.startWorker(Worker{Delivery: delivery, Concurrency: concurrency, LeaseMs: longLeaseMs})
	eventually(t, "all handlers are busy", func() bool {
		ended := len(stopping.seen(Ended))
		return ended > 0 && len(stopping.seen(Started))-ended == concurrency
	})
	stopping.Signal(syscall.SIGTERM)
	stopping.release()
	stopping.requireCleanExit()

	before := stopping.seen(Started)
	require.Empty(t, stopping.seen(Cancelled))
	require.Len(t, stopping.seen(Ended), len(before))
	require.Less(t, len(before), len(jobs), "the worker did not stop")

	status := q.status()
	require.Zero(t, status.Processing, "jobs are still leased")
	require.EqualValues(t, len(jobs)-len(before), status.Pending)

	successor := q.startWorker(Worker{Delivery: delivery, Concurrency: 100})
	successor.release()
	q.awaitCompleted()
	successor.Kill()

	started := slices.Concat(before, successor.seen(Started))
	require.Equal(t, []int{1}, slices.Compact(attemptsOf(started)))
	got := idsByKey(started)
	if delivery == "message" {
		for _, unordered := range got {
			slices.Sort(unordered)
		}
	}
	require.Equal(t, ids, got)
}

func TestAStoppingWorkerRenewsRunningJobsAndFreesTheOthers(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		q.push(newJob("slow", "slow", blocking))
		worker := q.startWorker(Worker{Concurrency: 4, LeaseMs: shortLeaseMs, StopTimeoutMs: longLeaseMs})
		worker.await(1, Started)

		jobs, _ := backlog(200, 5, Plan{Runs: []Run{{SleepMs: 20}}})
		q.push(jobs...)
		worker.await(30, Ended)
		worker.Signal(syscall.SIGTERM)

		first := q.openJob("slow")
		eventually(t, "only the slow job is leased, beyond the lease that it had at the stop", func() bool {
			page := q.open()
			return page.Counts.Leased == 1 && page.At.After(*first.LeaseExpiresAt)
		})
		require.Equal(t, first.LeaseID, q.openJob("slow").LeaseID)

		worker.release()
		worker.requireCleanExit()
		require.Empty(t, worker.seen(Cancelled))
		require.EqualValues(t, 1+len(jobs)-len(worker.seen(Ended)), q.status().Pending)
		for _, m := range q.open().Messages {
			require.Zero(t, m.Attempt, "unstarted job %s has used an attempt", m.TransactionID)
		}
	})
}

func TestTheStopTimeoutCancelsHandlers(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		q.setRetryLimit(0)
		q.push(newJob("job", "a", blocking))
		worker := q.startWorker(Worker{LeaseMs: longLeaseMs, StopTimeoutMs: 300})
		worker.await(1, Started)
		worker.stop()

		require.Len(t, worker.seen(Cancelled), 1)
		require.Empty(t, worker.seen(Cancelled)[0].Error)

		interrupted := q.openJob("job")
		require.Equal(t, client.OpenReady, interrupted.State)
		require.Zero(t, interrupted.Failures)
	})
}

// Each client's own tests check the limit of a second on a controlled clock. This one allows for a busy machine,
// where the exit of an interpreter alone takes seconds.
func TestAnIdleWorkerStopsDuringAnOutageAndStrandsNothing(t *testing.T) {
	scenario(t)
	const limit = 15 * time.Second

	eachSubject(t, func(t *testing.T, s *subject) {
		database := pgtest.NewProxy(t, pgtest.New(t, pgtest.Finalized()).URL)
		brokers := testkit.StartCluster(t, database.URL(), 1)
		broker := brokers[0]
		outages := []struct {
			name       string
			begin, end func()
		}{
			{"database-hung", func() { database.Blackhole(true) }, func() { database.Blackhole(false) }},
			{"broker-hung", func() { broker.Signal(syscall.SIGSTOP) }, func() { broker.Signal(syscall.SIGCONT) }},
			{"broker-down", func() { broker.Kill() }, func() { broker.Restart(t) }},
		}

		for i, outage := range outages {
			q := newQueue(t, s, brokers).sibling(outage.name)
			options := Worker{Delivery: []string{"key", "partition", "message"}[i], LeaseMs: longLeaseMs}
			worker := q.startWorker(options)
			q.push(newJob("before", "a"))
			q.awaitCompleted()
			testkit.Pace(watchTime) // the worker has had the response to its ack, and polls

			outage.begin()
			began := time.Now()
			worker.stop()
			took := time.Since(began)
			outage.end()
			t.Logf("%s: stopped in %v", outage.name, took)
			require.Less(t, took, limit, outage.name)

			q.push(newJob("after", "a"))
			successor := q.startWorker(options)
			require.Equal(t, []int{1}, attemptsOf(successor.await(1, Started, "after")))
			successor.stop()
		}
	})
}
