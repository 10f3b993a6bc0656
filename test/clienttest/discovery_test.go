package clienttest_test

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	. "waggle/test/clienttest"
)

const probes = `waggle_http_requests_total{code="200",method="GET",route="/health/live"}`

// application is one program that sends, commits transactions and works, while it holds a job that does not end.
type application struct {
	*process
	q *queue
}

// The load's numbers tell its modes apart.
const firstTransaction = 1_000_000

func startApplication(q *queue, options Options) *application {
	q.push(newJob("held", "held", blocking))
	a := &application{process: q.subject.start(q.t, options), q: q}
	a.await(1, Started, "held")

	a.do(Command{Load: &Load{Senders: 2, To: firstTransaction, IntervalMs: 50}})
	a.do(Command{Load: &Load{Senders: 2, From: firstTransaction, To: math.MaxInt32, IntervalMs: 50, Mode: Transaction}})
	a.advance()
	return a
}

// advance waits until more calls have returned and more jobs have run.
func (a *application) advance() {
	a.t.Helper()
	sent, ended := len(a.seen(Sent)), len(a.seen(Ended))
	eventually(a.t, "the load goes on", func() bool {
		require.Empty(a.t, a.seen(Failed))
		return len(a.seen(Sent)) >= sent+20 && len(a.seen(Ended)) >= ended+10
	})
}

// requireNoHarm ends the application. No call has failed, the held job has kept its lease, and each call counts once.
func (a *application) requireNoHarm() {
	a.t.Helper()
	a.do(Command{EndLoad: true})
	a.await(2, Loaded)
	a.release()
	a.await(1, Ended, "held")
	a.q.awaitCompleted()
	a.stop()

	require.Empty(a.t, a.seen(Failed))
	require.Empty(a.t, a.seen(Cancelled, "held"))
	require.Len(a.t, a.seen(Started, "held"), 1)

	confirmed, transactions := map[string][]int{}, map[string]int{}
	for _, event := range a.seen(Sent) {
		confirmed[event.Key] = append(confirmed[event.Key], event.N)
		if event.N >= firstTransaction {
			transactions[event.Key]++
		}
	}
	stored := a.q.storedNumbers()
	for key, numbers := range confirmed {
		require.ElementsMatch(a.t, numbers, stored[key])
		require.Equal(a.t, transactions[key], a.q.counter(key))
	}
}

// counter reads a key of the queue's namespace.
func (q *queue) counter(key string) (n int) {
	q.t.Helper()
	results, err := q.client.KV(q.t.Context(), client.KVGet(q.name, key))
	require.NoError(q.t, err)
	require.NoError(q.t, json.Unmarshal(results[0].Value, &n))
	return n
}

func awaitProbe(t testing.TB, broker *testkit.Member) {
	t.Helper()
	eventually(t, broker.Name+" has been probed", func() bool { return broker.Metric(t, probes) > 0 })
}

// unstartedBrokers returns brokers that drain for long enough to be noticed.
func unstartedBrokers(t testing.TB, count int) (brokers testkit.Cluster) {
	database := pgtest.New(t, pgtest.Finalized()).URL
	for i := range count {
		brokers = append(brokers, testkit.NewMember(t, fmt.Sprint("broker-", i), database, "WAGGLE_DRAIN_DELAY=1s"))
	}
	return brokers
}

func stopGracefully(t testing.TB, broker *testkit.Member) {
	t.Helper()
	broker.Signal(syscall.SIGTERM)
	require.Zero(t, broker.ExitCode(t, testkit.Timeout))
}

func TestAClientOutlivesItsOnlyBroker(t *testing.T) {
	scenario(t)
	eachSubject(t, func(t *testing.T, s *subject) {
		brokers := startBrokers(t, 2)
		q := newQueue(t, s, brokers)
		q.urls = brokers[:1].URLs()
		a := startApplication(q, q.options(&Worker{LeaseMs: failoverLeaseMs}))
		awaitProbe(t, brokers[1])
		a.advance()

		brokers[0].Kill()
		for range testkit.Polls(failoverLeaseMs*time.Millisecond, pollInterval) {
			a.advance()
		}
		a.requireNoHarm()
	})
}

func TestAClientOutlivesTheReplacementOfAllBrokers(t *testing.T) {
	scenario(t)
	eachSubject(t, func(t *testing.T, s *subject) {
		brokers := unstartedBrokers(t, 4)
		brokers[0].Restart(t)
		brokers[1].Restart(t)
		q := newQueue(t, s, brokers)
		q.urls = brokers[:1].URLs()
		a := startApplication(q, q.options(&Worker{LeaseMs: failoverLeaseMs}))

		for i, old := range brokers[:2] {
			brokers[i+2].Restart(t)
			awaitProbe(t, brokers[i+2])
			stopGracefully(t, old)
			a.advance()
		}
		a.requireNoHarm()
	})
}

func TestAClientOfThreeBrokersMovesToAFourth(t *testing.T) {
	scenario(t)
	eachSubject(t, func(t *testing.T, s *subject) {
		brokers := unstartedBrokers(t, 4)
		given, added := brokers[:3], brokers[3]
		for _, broker := range given {
			broker.Restart(t)
		}
		q := newQueue(t, s, brokers)
		q.urls = given.URLs()
		a := startApplication(q, q.options(&Worker{LeaseMs: failoverLeaseMs}))

		added.Restart(t)
		awaitProbe(t, added)
		for _, broker := range given {
			broker.Signal(syscall.SIGTERM)
		}
		for _, broker := range given {
			require.Zero(t, broker.ExitCode(t, testkit.Timeout))
		}
		a.advance()
		a.requireNoHarm()
	})
}

func TestANewBrokerGetsItsShareOfQueues(t *testing.T) {
	scenario(t)
	eachSubject(t, func(t *testing.T, s *subject) {
		const queues = 24
		brokers := unstartedBrokers(t, 2)
		brokers[0].Restart(t)
		pool := &Pool{}
		for i := range queues {
			pool.Queues = append(pool.Queues, PoolQueue{Queue: "q" + strconv.Itoa(i), Worker: Worker{Group: group}})
		}
		worker := s.start(t, Options{URLs: brokers[:1].URLs(), Pool: pool})
		brokers[0].AwaitParked(t, queues)

		brokers[1].Restart(t)
		brokers[1].AwaitParked(t, 2)
		brokers[0].AwaitParked(t, 2)
		worker.stop()
	})
}

func TestClientsStayWithTheirURL(t *testing.T) {
	scenario(t)
	brokers := startBrokers(t, 2)
	eachQueue(t, brokers[:1], func(t *testing.T, q *queue) {
		direct := q.options(nil)
		direct.NoDiscovery = true
		proxied := q.through(newProxy(t, brokers[0])).options(nil)

		for _, options := range []Options{direct, proxied} {
			producer := q.subject.start(t, options)
			producer.do(Command{Load: &Load{Senders: 1, To: 30, IntervalMs: 50}})
			producer.await(1, Loaded)
			producer.finish()
			require.Negative(t, brokers[1].Metric(t, probes))
		}
	})
}

// Building the release takes longer than all scenarios, so this test needs the path of its binary.
func TestClientsFailOverBetweenBrokersOfRelease070(t *testing.T) {
	scenario(t)
	binary := os.Getenv("WAGGLE_TEST_RELEASE_070")
	if binary == "" {
		t.Skip("set WAGGLE_TEST_RELEASE_070 to a binary of release 0.7.0; deploy/test/releases names its commit")
	}

	eachSubject(t, func(t *testing.T, s *subject) {
		brokers := unstartedBrokers(t, 2)
		for _, broker := range brokers {
			broker.Build = binary
			broker.Restart(t)
		}
		q := newQueue(t, s, brokers)
		a := startApplication(q, q.options(&Worker{LeaseMs: failoverLeaseMs}))

		for _, broker := range brokers {
			stopGracefully(t, broker)
			a.advance()
			broker.Restart(t)
		}
		a.requireNoHarm()
	})
}
