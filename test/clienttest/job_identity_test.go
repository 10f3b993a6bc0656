package clienttest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	. "waggle/test/clienttest"
)

func TestAHandleSparesALaterJobWithItsID(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		producer := q.startProducer()
		reminder := Message{ID: "remind-7", DelayMs: longLeaseMs}
		old := q.submit(producer, reminder)
		producer.ask(Command{Cancel: old}, Answered)
		next := q.submit(producer, reminder)

		for _, command := range []Command{{Status: old}, {Cancel: old}, {Wait: old}} {
			require.Equal(t, "cancelled", producer.ask(command, Answered).State)
		}
		require.Equal(t, "delayed", producer.ask(Command{Status: next}, Answered).State)
		producer.finish()
	})
}

func TestABatchCountsAReplayedJobOnce(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		batch := &Batch{Name: q.name, FollowUp: q.sibling("done").name, Total: 2, Fail: true}
		worker := q.startWorker(Worker{})
		worker.ask(Command{StartBatch: batch}, BatchStarted)
		runs := 0
		expectLeft := func(want string) {
			t.Helper()
			runs++
			worker.await(runs, Committed)
			left, err := q.client.KV(t.Context(), client.KVGet("batch", q.name+"/left"))
			require.NoError(t, err)
			require.Equal(t, want, string(left[0].Value))
		}

		q.push(newJob("bad", "k", Run{Batch: batch}, Run{Batch: batch}))
		expectLeft("1")
		for _, scope := range []client.ReplayScope{client.ScopeQueue, client.ScopeGroup, client.ScopeQueue} {
			_, err := q.client.ReplayDeadLetters(t.Context(), client.ReplayManyRequest{Queue: q.name, Scope: scope})
			require.NoError(t, err)
			expectLeft("1")
		}

		q.push(newJob("dlq:99:replay-of:bad", "k", Run{Batch: batch})) // a copy without room for the header
		expectLeft("1")

		q.push(newJob("other", "k", Run{Batch: batch}))
		expectLeft("0")
		worker.stop()
	})
}
