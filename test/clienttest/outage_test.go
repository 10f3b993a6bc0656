package clienttest_test

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	. "waggle/test/clienttest"
)

func TestKilledBrokersLoseAndReorderNothing(t *testing.T) {
	scenario(t)
	eachSubject(t, func(t *testing.T, s *subject) {
		brokers := startBrokers(t, 2)
		q := newQueue(t, s, brokers)
		worker := q.startWorker(Worker{LeaseMs: shortLeaseMs})
		producer := q.startProducer()
		producer.do(Command{Load: &Load{Senders: 8, To: math.MaxInt32}})

		// Each broker is killed once, so the one in use is among them.
		advance := func() {
			producer.await(len(producer.seen(Sent))+40, Sent)
			worker.await(len(worker.seen(Ended))+20, Ended)
		}
		advance()
		brokers[0].Kill()
		advance()
		brokers[0].Restart(t)
		brokers[1].Kill()
		advance()

		producer.do(Command{EndLoad: true})
		producer.await(1, Loaded)
		producer.finish()
		q.awaitCompleted()
		worker.stop()
		requireStoredAsConfirmed(t, q, producer)

		// A job may run again, but never after a later one of its key.
		stored := map[string][]string{}
		for _, record := range q.stored() {
			stored[record.Key] = append(stored[record.Key], record.TransactionID)
		}
		started := idsByKey(worker.seen(Started))
		for key, ids := range stored {
			require.Equal(t, ids, slices.Compact(started[key]))
		}
		worker.requireOneAtATimePerKey()
	})
}

func TestAProducerKeepsOrderWhenTheSpoolingBrokerIsLost(t *testing.T) {
	scenario(t)
	eachSubject(t, func(t *testing.T, s *subject) {
		database := pgtest.NewProxy(t, pgtest.New(t, pgtest.Finalized()).URL)
		var brokers testkit.Cluster
		for _, name := range []string{"first", "second"} {
			broker := testkit.NewMember(t, name, database.URL(), "WAGGLE_SPOOL_DIR="+t.TempDir())
			broker.Restart(t)
			brokers = append(brokers, broker)
		}
		spooled := func(broker *testkit.Member) bool { return broker.Metric(t, "waggle_spool_pending_messages") > 0 }

		q := newQueue(t, s, brokers)
		producer := q.startProducer()
		const senders, perRound = 4, 5
		rounds := 0
		sendRound := func() {
			producer.do(Command{Load: &Load{Senders: senders, From: rounds * perRound, To: (rounds + 1) * perRound}})
			rounds++
			producer.await(rounds, Loaded)
			require.Empty(t, producer.seen(Failed))
		}
		sendRound()

		database.Blackhole(true)
		database.Cut()
		sendRound()
		holder := slices.IndexFunc(brokers, spooled)
		require.NotEqual(t, -1, holder, "no broker has spooled")
		lost, survivor := brokers[holder], brokers[1-holder]
		lost.Kill()

		// Later messages are stored before the lost broker can replay the earlier ones.
		sendRound()
		database.Blackhole(false)
		eventually(t, "the survivor has replayed", func() bool { return !spooled(survivor) })
		sendRound()
		eventually(t, "the survivor has stored everything", func() bool { return !spooled(survivor) })
		lost.Restart(t)
		eventually(t, "the lost broker has replayed", func() bool { return !spooled(lost) })

		producer.finish()
		require.Len(t, producer.seen(Sent), rounds*senders*perRound)
		requireStoredAsConfirmed(t, q, producer)
	})
}

func TestLostResponsesRepeatNothing(t *testing.T) {
	scenario(t)
	brokers := startBrokers(t, 1)
	eachQueue(t, brokers, func(t *testing.T, q *queue) {
		network := newProxy(t, brokers[0])
		remaining := network.loseResponses(2, isPush)
		producer := q.through(network).startProducer()
		producer.do(Command{Load: &Load{Senders: 4, To: 5}})
		producer.await(1, Loaded)
		producer.finish()
		require.Negative(t, remaining.Load())
		requireStoredAsConfirmed(t, q, producer)

		// Deduplication is per partition, so the retry of a keyless message must keep its partition too.
		// So many losses outlast the retries of one request, and the producer builds a new one.
		remaining = network.loseResponses(5, isPush)
		keyless := q.sibling("keyless")
		producer = keyless.through(network).startProducer()
		for range 8 {
			producer.do(Command{Send: &Message{JSON: json.RawMessage(`1`)}})
		}
		producer.await(8, Sent)
		producer.finish()
		require.Negative(t, remaining.Load())
		require.Len(t, keyless.stored(), 8)

		// A lost response can include a pop, whose jobs return when their lease expires.
		remaining = network.loseResponses(2, isAck)
		worker := q.through(network).startWorker(Worker{LeaseMs: shortLeaseMs})
		q.awaitCompleted()
		worker.stop()
		require.Negative(t, remaining.Load())
		require.Len(t, worker.seen(Started), 20)
	})
}

func TestAWorkerOutlastsTheResponsesOfAProxy(t *testing.T) {
	scenario(t)
	brokers := startBrokers(t, 1)
	eachQueue(t, brokers, func(t *testing.T, q *queue) {
		statuses := []int{http.StatusForbidden, http.StatusOK, http.StatusNotFound, http.StatusBadGateway}
		var requests atomic.Int64
		network := newProxy(t, brokers[0])
		network.set(func(w http.ResponseWriter, _ *http.Request, body []byte, next forwarder) {
			n := int(requests.Add(1))
			if n > len(statuses) {
				next(w, body)
				return
			}
			w.Header().Set("Content-Type", "text/html")
			w.WriteHeader(statuses[n-1])
			_, _ = fmt.Fprint(w, "<html>Down for maintenance</html>") // the client may be gone
		})

		q.push(newJob("job", "a"))
		worker := q.through(network).startWorker(Worker{})
		worker.await(1, Ended)
		q.awaitCompleted()
		worker.stop()
	})
}

// requireStoredAsConfirmed checks that the log has exactly the confirmed sends of a load, in order per key.
func requireStoredAsConfirmed(t *testing.T, q *queue, producer *process) {
	t.Helper()
	confirmed := map[string][]int{}
	for _, event := range producer.seen(Sent) {
		confirmed[event.Key] = append(confirmed[event.Key], event.N)
	}
	require.NotEmpty(t, confirmed)
	require.Equal(t, confirmed, q.storedNumbers())
}

// storedNumbers returns the numbers of a load by key, in the order of the log.
func (q *queue) storedNumbers() map[string][]int {
	q.t.Helper()
	numbers := map[string][]int{}
	for _, record := range q.stored() {
		var payload struct{ N int }
		require.NoError(q.t, json.Unmarshal(record.Data, &payload))
		numbers[record.Key] = append(numbers[record.Key], payload.N)
	}
	return numbers
}
