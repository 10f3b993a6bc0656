package clienttest_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	. "waggle/test/clienttest"
)

// fill gives a sibling jobs without keys, whose IDs begin with its suffix, and returns it as the member of a pool.
func (q *queue) fill(suffix string, count int, run Run) PoolQueue {
	sibling := q.sibling(suffix)
	jobs := make([]job, count)
	for i := range jobs {
		jobs[i] = newJob(fmt.Sprint(suffix, i), "", run)
	}
	sibling.push(jobs...)
	return PoolQueue{Queue: sibling.name, Worker: Worker{Group: group}}
}

func (q *queue) startPool(concurrency int, queues ...PoolQueue) *process {
	options := q.options(nil)
	options.Pool = &Pool{Concurrency: concurrency, Queues: queues}
	return q.subject.start(q.t, options)
}

func countOf(events []Event, suffix string) (count int) {
	for _, event := range events {
		if strings.HasPrefix(event.ID, suffix) {
			count++
		}
	}
	return count
}

func TestAPoolSharesItsHandlersWithinTheLimits(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		capped := q.fill("capped", 10, blocking)
		capped.Worker.Concurrency = 2
		empty := q.fill("empty", 0, blocking)
		empty.Priority = 1
		pool := q.startPool(5, capped, empty, q.fill("open", 0, blocking))

		pool.await(2, Started)
		q.fill("open", 10, blocking)
		pool.await(5, Started)
		watch(func() { require.Len(t, pool.seen(Started), 5) })
		require.Equal(t, 2, countOf(pool.seen(Started), "capped"))

		pool.release()
		q.sibling("capped").awaitCompleted()
		q.sibling("open").awaitCompleted()
		pool.stop()
		require.Len(t, pool.seen(Started), 20)
		require.Equal(t, 5, pool.mostRunning())
	})
}

// The first jobs come from whichever queue responds first, and a queue has no turn while it waits for a slow response.
// The test therefore looks at later jobs, with a margin.
func TestAPoolFollowsPrioritiesAndWeights(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		work := Run{SleepMs: 60}
		low, light, heavy := q.fill("low", 100, work), q.fill("light", 100, work), q.fill("heavy", 100, work)
		light.Priority, heavy.Priority = 1, 1
		heavy.Weight = 3

		pool := q.startPool(1, low, light, heavy)
		started := pool.await(100, Started)[20:100]
		pool.stop()

		require.LessOrEqual(t, countOf(started, "low"), 4)
		require.InDelta(t, 60, countOf(started, "heavy"), 10)
		require.InDelta(t, 20, countOf(started, "light"), 10)
	})
}

func TestARefusalOfOneQueueStopsThePool(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		refused := q.fill("refused", 1, Run{})
		_, err := q.client.Pop(t.Context(), client.PopRequest{Queue: refused.Queue, Group: group})
		require.NoError(t, err)

		q.startPool(2, q.fill("idle", 0, Run{}), refused).requireRefusal("DeliveryMismatchError")
	})
}
