package clienttest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	. "waggle/test/clienttest"
)

func TestAFilterAppliesFromTheFirstPop(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 2), func(t *testing.T, q *queue) {
		topic := func(name string) map[string]string { return map[string]string{"waggle-topic": name} }
		wanted := Plan{Padding: "süß & 100%"}
		q.push(
			job{id: "other topic", key: "a", headers: topic("user.new"), plan: wanted},
			job{id: "other payload", key: "a", headers: topic("order.paid")},
			job{id: "matches", key: "a", headers: topic("order.paid"), plan: wanted},
			job{id: "no topic", key: "a", plan: wanted},
		)

		q.startWorker(Worker{Filter: "@.paylod.amount > 1"}).requireRefusal("InvalidRequestError")

		worker := q.startWorker(Worker{Topics: []string{"order.*"}, Filter: "@.payload.padding == 'süß & 100%'"})
		worker.await(1, Ended)
		q.awaitCompleted()
		worker.stop()
		require.Equal(t, []string{"matches"}, idsOf(worker.seen(Started)))
	})
}

func TestSkipExistingStartsAtTheEnd(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		q.push(newJob("old", "a"))
		worker := q.startWorker(Worker{SkipExisting: true})
		eventually(t, "the group exists", func() bool { return q.status().Subscription != nil })

		q.push(newJob("new", "a"))
		worker.await(1, Ended)
		worker.stop()
		require.Equal(t, []string{"new"}, idsOf(worker.seen(Started)))
	})
}

func TestAWorkerRefusesAGroupOfAnotherMode(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		request := client.ConfigureGroupRequest{Group: group, Queue: q.name, Mode: "all", Delivery: client.PerMessage}
		_, err := q.client.ConfigureGroup(t.Context(), request)
		require.NoError(t, err)
		q.push(newJob("job", "a"))

		// Storing a filter must not change the mode either.
		for _, worker := range []Worker{{}, {Delivery: "partition"}, {Filter: "@.key == 'a'"}} {
			q.startWorker(worker).requireRefusal("DeliveryMismatchError")
		}

		status := q.status()
		require.Equal(t, client.PerMessage, status.Settings.Delivery)
		require.EqualValues(t, 1, status.Pending)
	})
}

func TestAWorkerRefusesABrokerThatDoesNotEchoTheMode(t *testing.T) {
	scenario(t)
	brokers := startBrokers(t, 1)
	eachQueue(t, brokers, func(t *testing.T, q *queue) {
		old := newProxy(t, brokers[0])
		old.set(dropDelivery)
		requireModeRefusal(t, q.through(old))
	})
}

// requireModeRefusal checks that a worker gives back the partitions that it got instead of single jobs.
func requireModeRefusal(t *testing.T, q *queue) {
	t.Helper()
	q.setRetryLimit(0)
	jobs, ids := backlog(4, 3, Plan{})
	q.push(jobs...)
	q.startWorker(Worker{LeaseMs: longLeaseMs}).requireRefusal("UnsupportedError")

	successor := q.startWorker(Worker{Delivery: "partition"})
	successor.await(len(jobs), Ended)
	q.awaitCompleted()
	successor.stop()
	require.Equal(t, ids, idsByKey(successor.seen(Started)))
}
