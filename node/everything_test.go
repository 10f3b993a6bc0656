package node_test

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

const everythingConnectors = `
sources:
  hooks: {type: http, queue: events, aggregateIdPath: $.series}
destinations:
  receiver: {type: http, queue: events, baseUrl: %q}`

// Pushes, the spool, the outbox, timers, KV, a source and a destination run together on three brokers, through kills,
// freezes and a database outage.
func TestEveryFeatureLosesNothing(t *testing.T) {
	t.Parallel()
	everythingThroughFaults(t, 0)
}

// Each fault outlasts the leases, the leader's session and the brokers' timeouts.
func TestEveryFeatureLosesNothingInLongFaults(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	everythingThroughFaults(t, 30*time.Second)
}

// everything is a cluster with all its features under load.
type everything struct {
	*testing.T
	server  *pgtest.Server
	brokers testkit.Cluster
	// hold is how long a fault lasts beyond the events that the test waits for.
	hold time.Duration

	producers []*ledger.SpoolProducer
	// webhooks has one series per broker. events holds all series that end in the queue "events".
	webhooks, events []*ledger.Series
	kv               *ledger.Series
}

func everythingThroughFaults(t *testing.T, hold time.Duration) {
	e := &everything{T: t, server: pgtest.NewServer(t, nil), hold: hold}
	url := pgtest.New(t, pgtest.On(e.server), pgtest.Finalized()).URL
	receiver, received := startReceiver(t)
	connectors := testkit.ConnectorsFile(t, everythingConnectors, receiver)
	e.brokers = testkit.StartCluster(t, url, 3, connectors, "WAGGLE_SPOOL_DIR="+t.TempDir())

	stop := e.startLoad(url)
	for _, fault := range []func(){e.killLeader, e.freezeLeader, e.freezeDatabase, e.crashDatabase} {
		awaitSeries(e.T, append(e.events, e.kv)...)
		fault()
	}
	awaitSeries(e.T, append(e.events, e.kv)...)
	stop()

	c := testkit.NewClient(t, e.brokers.URLs()...)
	awaitReplay(t, e.brokers)
	testkit.AwaitSQL(t, testkit.ConnectTo(t, url), "not exists (select from waggle.outbox)")
	for _, p := range e.producers {
		p.Audit(t, c)
	}
	require.Empty(t, e.kv.Check(storedInKV(t, c)))

	stored := storedEvents(t, c)
	for _, series := range e.events {
		want := stored.of(series.Name)
		t.Logf("%s: %d acknowledged, %d stored", series.Name, series.Acknowledged(), len(want))
		require.Empty(t, series.Check(want))

		testkit.Eventually(t, "the destination delivers "+series.Name, func() bool {
			return len(received.of(series.Name)) >= len(want)
		})
		require.Equal(t, want, received.of(series.Name))
	}
}

// startLoad returns the function that ends the load.
func (e *everything) startLoad(url string) (stop func()) {
	c := testkit.NewClient(e, e.brokers.URLs()...)
	for _, m := range e.brokers {
		e.webhooks = append(e.webhooks, webhookSeries("webhook to "+m.Name, true, m))
	}
	repeated := webhookSeries("webhook to all", false, e.brokers...)
	outbox := outboxSeries(e.T, url, "waggle.outbox")
	e.events = slices.Concat(e.webhooks, []*ledger.Series{repeated, outbox, timerSeries(c)})
	e.events = slices.Clip(e.events)
	e.kv = kvSeries(c)

	stopSeries := runSeries(e.T, append(e.events, e.kv)...)

	var stopProducers func()
	e.producers, stopProducers = ledger.StartSpoolProducers(e.T, e.brokers)
	return func() {
		stopSeries()
		stopProducers()
	}
}

// awaitSpooling waits until every broker has spooled pushes and webhooks.
func (e *everything) awaitSpooling() {
	for _, p := range e.producers {
		before := p.Buffered.Load()
		testkit.Eventually(e, "pushes are spooled", func() bool { return p.Buffered.Load() > before })
	}
	awaitSeries(e.T, e.webhooks...)
}

func (e *everything) killLeader() {
	leader, _, _ := e.brokers.AwaitLeader(e, e.brokers[0], 0)
	leader.Kill()
	testkit.Pace(e.hold)
	leader.Restart(e)
}

func (e *everything) freezeLeader() {
	leader, _, _ := e.brokers.AwaitLeader(e, e.brokers[0], 0)
	leader.Signal(syscall.SIGSTOP)
	testkit.Pace(max(e.hold, time.Second))
	leader.Signal(syscall.SIGCONT)
}

func (e *everything) freezeDatabase() {
	e.server.Freeze()
	e.awaitSpooling()
	testkit.Pace(e.hold)
	e.server.Thaw()
}

// crashDatabase also kills a broker that holds spooled messages, and restarts it during the outage.
func (e *everything) crashDatabase() {
	e.server.Kill()
	e.awaitSpooling()

	restarted := e.brokers[1]
	restarted.Kill()
	restarted.Launch(e)
	e.awaitSpooling()

	testkit.Pace(2 * e.hold)
	e.server.Start()
	restarted.AwaitListening(e)
}
