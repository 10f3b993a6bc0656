package handofftest_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/domain/longpoll"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/internal/testkit/releasetest"
	"waggle/pg/pgtest"
)

// balancer is a load balancer that counts requests. cancelled counts the pops whose client closed the connection.
type balancer struct {
	client                  *client.Client
	pops, cancelled, probes atomic.Int32
}

func isPop(r *http.Request) bool { return strings.HasPrefix(r.URL.Path, "/api/v1/pop/queue/") }

func (s *site) balance(t *testing.T, choose func(*http.Request) int) *balancer {
	b := &balancer{}
	urls := s.brokers.URLs()
	proxy := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host, _ = strings.Cut(urls[choose(r.In)], "://")
			if isPop(r.In) {
				b.pops.Add(1)
			} else if r.In.URL.Path == "/health/live" {
				b.probes.Add(1)
			}
		},
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, _ error) {
			if isPop(r) && r.Context().Err() != nil {
				b.cancelled.Add(1)
			}
			w.WriteHeader(http.StatusBadGateway)
		},
	}
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	b.client = testkit.NewClient(t, server.URL)
	return b
}

// popsApart sends pops to broker 0, and all else to broker 1.
func popsApart(r *http.Request) int {
	if isPop(r) {
		return 0
	}
	return 1
}

func (s *site) awaitLongPolls(t *testing.T, allowed bool) {
	for _, m := range s.brokers {
		testkit.Eventually(t, m.Name+" has decided on long polls", func() bool {
			response, err := http.Get(m.URL + "/health/live")
			require.NoError(t, err)
			require.NoError(t, response.Body.Close())
			return (response.Header.Get(longpoll.LongHeader) != "") == allowed
		})
	}
}

func startWorker(t *testing.T, c *client.Client, queue string, handle func(worker.Message[int])) (stop func()) {
	config := worker.Config{
		Queue: queue, Group: group, Delivery: worker.PerKey, Concurrency: 4, Lease: 5 * time.Second,
		Logger: slog.New(slog.DiscardHandler),
	}
	handler := worker.Handle(func(_ context.Context, m worker.Message[int]) error {
		handle(m)
		return nil
	})

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { assert.NoError(t, worker.Run(ctx, c, config, handler)) })
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func TestIdleWorkersPopOnceAndStopThroughAnotherBroker(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.start(t)
	s.awaitLongPolls(t, true)
	b := s.balance(t, popsApart)

	const workers = 5
	var stops []func()
	for range workers {
		stops = append(stops, startWorker(t, b.client, queue, nil))
	}
	testkit.Eventually(t, "the first probe", func() bool { return b.probes.Load() > 0 })
	require.LessOrEqual(t, int(b.pops.Load()), 3*workers, "up to two that do not wait, and one long poll")

	for _, stop := range stops {
		stop()
	}
	require.Zero(t, b.cancelled.Load())
	require.Zero(t, s.brokers[0].Metric(t, "waggle_broker_parked_pops"))
}

func TestPollsStayShortWithoutTheMesh(t *testing.T) {
	t.Parallel()
	s := newSite(t, "WAGGLE_MESH=off")
	s.start(t)
	s.awaitLongPolls(t, false)

	url := s.brokers[0].URL + "/api/v1/pop/queue/q?wait=true&timeout=1"
	got := testkit.Call(t, http.MethodGet, url, "", longpoll.IDHeader, "a", longpoll.TimeoutHeader, "300000")
	require.Equal(t, http.StatusNoContent, got.Status)
}

func TestAWorkerLeavesAFrozenBrokerBehindALoadBalancer(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	s := newSite(t)
	s.start(t)
	s.awaitLongPolls(t, true)
	b := s.balance(t, popsApart)
	startWorker(t, b.client, queue, nil)
	testkit.Eventually(t, "the first probe", func() bool { return b.probes.Load() > 0 })

	s.brokers[0].Signal(syscall.SIGSTOP)
	defer s.brokers[0].Signal(syscall.SIGCONT)
	took := testkit.Eventually(t, "the worker gives its pop up", func() bool { return b.cancelled.Load() > 0 })
	t.Logf("noticed after %v", took)
	require.LessOrEqual(t, int(b.probes.Load()), 3, "the pop's own timeout would take six")
}

func TestAFirstJobOnAColdBrokerNeitherConnectsNorPrepares(t *testing.T) {
	t.Parallel()
	s := startTakeover(t)
	cold, tap := s.brokers[2], s.taps[2]
	waiting := longPoll(t, cold)

	const warm = `count(*) = 2 from pg_stat_activity where datname = current_database() and state = 'idle'
		and application_name = 'waggle broker-3' and query like '%explain execute flush_append(%stmt_%'`
	testkit.AwaitSQL(t, testkit.ConnectTo(t, s.database), warm)
	polls := cold.Metric(t, pollsMetric)
	testkit.Eventually(t, "the pools have been reviewed", func() bool { return cold.Metric(t, pollsMetric) > polls+6 })
	tap.Take()

	s.pusher = cold
	s.push(t, "first")
	first := <-waiting
	require.NoError(t, first.err)
	_, err := testkit.NewClient(t, cold.URL).AckEach(t.Context(), group, first.answer.Completed())
	require.NoError(t, err)

	trips := tap.OnLinksWith("direct_lock")
	t.Log(trips.Summary())
	require.Len(t, trips.With("direct_claim", "direct_ack"), 2)
	require.Empty(t, trips.Without("flush_gate", "commit"), "logins, preparations and pings")
	require.Len(t, trips, 3)
	require.LessOrEqual(t, tap.Count("hydrate"), 1, "none if a recent poll has shown that the log is short")
}

func TestStoppedWorkersUseNoAttemptAndKillsLoseNothing(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.start(t)
	s.auditWorkers(t, 1)
}

func TestWorkersSurviveStopsAndManyKills(t *testing.T) {
	longtest.Require(t)
	t.Run("with a third of the frames dropped", func(t *testing.T) {
		s := newSite(t)
		s.start(t)
		s.dropDatagrams(33)
		s.auditWorkers(t, manyKills)
	})
	t.Run("without the mesh", func(t *testing.T) {
		s := newSite(t, "WAGGLE_MESH=off")
		s.start(t)
		s.awaitLongPolls(t, false)
		s.auditWorkers(t, manyKills)
	})
	t.Run("beside 0.6.0", func(t *testing.T) {
		old, err := releasetest.Named(t, "0.6.0").Builder(t)()
		require.NoError(t, err)
		s := newSiteOn(t, pgtest.New(t, pgtest.Empty()))
		s.brokers[0].Build = old
		s.start(t)
		s.auditWorkers(t, manyKills)
	})
}

// keyLedger checks that the jobs of each key, which are numbered from 0, first run in order.
type keyLedger struct {
	t *testing.T

	mu            sync.Mutex
	sent, handled map[string]int
	repeated      int
}

func (l *keyLedger) handle(m worker.Message[int]) {
	l.mu.Lock()
	defer l.mu.Unlock()

	next := l.handled[m.Key]
	assert.LessOrEqual(l.t, m.Value, next, "key %s has skipped a job", m.Key)
	if m.Value < next || m.DeliveryAttempt > 1 {
		l.repeated++
	}
	l.handled[m.Key] = max(next, m.Value+1)
}

func (l *keyLedger) awaitAll() (repeated int) {
	testkit.Eventually(l.t, "all jobs have run", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		repeated = l.repeated
		return assert.ObjectsAreEqual(l.sent, l.handled)
	})
	return repeated
}

// auditWorkers replaces workers behind a load balancer while jobs arrive, and then also kills brokers.
func (s *site) auditWorkers(t *testing.T, kills int) {
	var turn atomic.Int32
	b := s.balance(t, func(*http.Request) int { return int(turn.Add(1)) % brokerCount })
	producer := testkit.NewClient(t, s.brokers.URLs()...)
	l := &keyLedger{t: t, sent: map[string]int{}, handled: map[string]int{}}

	const queues = 3
	queueOf := func(i int) string { return fmt.Sprint("q", i%queues) }
	stops := make([]func(), 2*queues)
	for i := range stops {
		stops[i] = startWorker(t, b.client, queueOf(i), l.handle)
	}

	// step sends a job to each queue, and replaces a worker meanwhile.
	step := func(disturb func()) {
		var work sync.WaitGroup
		defer work.Wait()
		for i := range queues {
			key := fmt.Sprint(queueOf(i), "-", rand.N(3))
			number := l.sent[key]
			l.sent[key]++
			stream := client.NewStream[int](producer, queueOf(i), client.WithKey(key))
			work.Go(func() { assert.NoError(t, stream.Send(t.Context(), number)) })
		}

		testkit.Pause(0, 10*time.Millisecond)
		disturb()
		victim := rand.N(len(stops))
		stops[victim]()
		stops[victim] = startWorker(t, b.client, queueOf(victim), l.handle)
	}

	for range 20 {
		step(func() {})
	}
	if repeated := l.awaitAll(); b.cancelled.Load() == 0 { // a starved broker can exceed the grace period
		require.Zero(t, repeated)
	}
	t.Logf("%d of %d pops were cancelled", b.cancelled.Load(), b.pops.Load())

	for range kills {
		victim := s.brokers[rand.N(brokerCount)]
		step(victim.Kill)
		step(func() {})
		step(func() { victim.Restart(t) })
	}
	l.awaitAll()
	testkit.AwaitSQL(t, testkit.ConnectTo(t, s.database), "not exists (select from waggle.open_message)")
}
