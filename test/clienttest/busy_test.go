package clienttest_test

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	. "waggle/test/clienttest"
)

func TestHandlersThatHoldTheirThreadRunOnce(t *testing.T) {
	scenario(t)
	cases := []struct {
		name, delivery string
		jobs, busyMs   int
	}{
		{"many", "key", 16, shortLeaseMs / 8},
		{"partitions", "partition", 16, shortLeaseMs / 8},
		{"long", "message", 1, 2 * shortLeaseMs},
	}

	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		var running sync.WaitGroup
		for _, c := range cases {
			running.Go(func() {
				t.Run(c.name, func(t *testing.T) { holdThread(q.sibling(c.name).on(t), c.delivery, c.jobs, c.busyMs) })
			})
		}
		running.Wait()
	})
}

func holdThread(q *queue, delivery string, count, busyMs int) {
	jobs, want := backlog(count, 1, Plan{Runs: []Run{{BusyMs: busyMs}}})
	q.push(jobs...)

	worker := q.startWorker(Worker{Delivery: delivery, LeaseMs: shortLeaseMs})
	q.awaitCompleted()
	worker.stop()

	require.Equal(q.t, want, idsByKey(worker.seen(Started)))
	require.Empty(q.t, worker.seen(Cancelled))
}
