package clienttest_test

import (
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	. "waggle/test/clienttest"
)

func TestACrashedWorkersJobsAreRedeliveredInOrder(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 2), func(t *testing.T, q *queue) {
		// Each key has two jobs that complete, one that is running at the crash, and two behind it.
		const keys = 6
		jobs, ids := backlog(keys, 5, Plan{})
		for i := 2 * keys; i < 3*keys; i++ {
			jobs[i].plan.Runs = []Run{blocking}
		}
		q.push(jobs...)

		crashing := q.startWorker(Worker{LeaseMs: shortLeaseMs})
		crashing.await(3*keys, Started)
		eventually(t, "the finished jobs are acknowledged", func() bool { return q.status().Pending == 3*keys })
		crashing.Kill()

		successor := q.startWorker(Worker{})
		successor.release()
		q.awaitCompleted()
		successor.stop()

		before := idsByKey(crashing.seen(Started))
		after := idsByKey(successor.seen(Started))
		for key, all := range ids {
			require.Equal(t, all[:3], before[key])
			require.Equal(t, all[2:], after[key])
			require.Equal(t, []int{2}, attemptsOf(successor.seen(Started, all[2])))
		}
		successor.requireOneAtATimePerKey()
	})
}

func TestASlowHandlerKeepsItsLeaseAndDelaysOnlyItsKey(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 2), func(t *testing.T, q *queue) {
		q.push(newJob("slow", "a", blocking), newJob("behind", "a"))
		worker := q.startWorker(Worker{LeaseMs: shortLeaseMs, Concurrency: 4})
		worker.await(1, Started, "slow")
		first := q.openJob("slow")

		// So many keys share the slow job's partition.
		others, ids := backlog(100, 2, Plan{})
		q.push(others...)
		worker.await(len(others), Ended)
		require.Subset(t, idsByKey(worker.seen(Started)), ids)

		outlived := first.LeaseExpiresAt.Add(2 * shortLeaseMs * time.Millisecond)
		eventually(t, "the handler has outlived two more leases", func() bool {
			current := q.openJob("slow")
			require.Equal(t, first.LeaseID, current.LeaseID)
			return current.LeaseExpiresAt.After(outlived)
		})
		require.Empty(t, worker.seen(Started, "behind"))

		worker.release()
		q.awaitCompleted()
		worker.stop()
		require.Equal(t, []string{"slow", "behind"}, idsByKey(worker.seen(Started))["a"])
		require.Empty(t, worker.seen(Cancelled))
	})
}

// A lease begins when a long poll returns, which can be long after it was sent.
func TestJobsAfterAnIdleTimeKeepTheirLeases(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		q.push(newJob("first", "a"))
		worker := q.startWorker(Worker{LeaseMs: shortLeaseMs})
		worker.await(1, Ended)

		for i, idleMs := range []int{shortLeaseMs * 6 / 10, shortLeaseMs} {
			testkit.Pace(time.Duration(idleMs) * time.Millisecond)
			q.push(newJob(strconv.Itoa(idleMs), "a", Run{SleepMs: shortLeaseMs / 2}))
			worker.await(i+2, Ended)
		}

		q.awaitCompleted()
		worker.stop()
		require.Equal(t, []int{1, 1, 1}, attemptsOf(worker.seen(Started)))
		require.Empty(t, worker.seen(Cancelled))
	})
}

// stubborn is a handler that succeeds after its cancellation, so that only the lease protects the job.
var stubborn = Run{Block: true, IgnoreCancel: true}

func TestASeekCancelsTheHandler(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 2), func(t *testing.T, q *queue) {
		q.push(newJob("job", "a", stubborn, blocking))
		worker := q.startWorker(Worker{LeaseMs: 2 * shortLeaseMs})
		worker.await(1, Started)

		_, err := q.client.Seek(t.Context(), client.SeekRequest{Group: group, Queue: q.name, To: new(time.Unix(1, 0))})
		require.NoError(t, err)
		require.Equal(t, "LeaseLostError", worker.await(1, Cancelled)[0].Error)

		worker.await(2, Started)
		watch(func() { require.Equal(t, client.OpenLeased, q.openJob("job").State) })

		worker.release()
		q.awaitCompleted()
		worker.stop()
		require.Len(t, worker.seen(Started), 2)
		require.Len(t, worker.seen(Cancelled), 1)
	})
}

func TestAPausedWorkerLosesItsJobToAnother(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 2), func(t *testing.T, q *queue) {
		q.push(newJob("job", "a", stubborn), newJob("behind", "a"))
		paused := q.startWorker(Worker{LeaseMs: shortLeaseMs, Concurrency: 1})
		paused.await(1, Started)
		paused.Signal(syscall.SIGSTOP)

		successor := q.startWorker(Worker{LeaseMs: longLeaseMs})
		successor.await(1, Started)
		paused.Signal(syscall.SIGCONT)

		requireTakeover(t, q, paused, successor)
	})
}

func TestAWorkerThatReachesNoBrokerCancelsItsHandler(t *testing.T) {
	scenario(t)
	brokers := startBrokers(t, 1)
	eachQueue(t, brokers, func(t *testing.T, q *queue) {
		network := newProxy(t, brokers[0])
		q.push(newJob("job", "a", stubborn), newJob("behind", "a"))
		isolated := q.through(network).startWorker(Worker{LeaseMs: shortLeaseMs, Concurrency: 1})
		isolated.await(1, Started)

		restore := network.hold()
		successor := q.startWorker(Worker{LeaseMs: longLeaseMs})
		isolated.await(1, Cancelled)
		successor.await(1, Started)
		restore()

		requireTakeover(t, q, isolated, successor)
	})
}

// requireTakeover checks that the loser's handler is cancelled, and that its success leaves the successor's job alone.
func requireTakeover(t *testing.T, q *queue, loser, successor *process) {
	t.Helper()
	require.Equal(t, "LeaseLostError", loser.await(1, Cancelled)[0].Error)
	loser.await(1, Ended)
	loser.stop()

	taken := q.openJob("job")
	require.Equal(t, client.OpenLeased, taken.State)
	require.Greater(t, taken.Attempt, 1)
	require.Zero(t, taken.Failures)
	require.Equal(t, []string{"job"}, slices.Compact(idsOf(loser.seen(Started))))
	require.Equal(t, []string{"job"}, idsOf(successor.seen(Started)))

	successor.release()
	q.awaitCompleted()
	successor.stop()
	require.Equal(t, []string{"job", "behind"}, idsOf(successor.seen(Started)))
	require.Empty(t, successor.seen(Cancelled))
}
