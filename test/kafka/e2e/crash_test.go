package e2e_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger/kafkaledger"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

func TestTheLogAndAGroupSurviveCrashes(t *testing.T) {
	t.Parallel()
	r := startCrashRun(t)
	r.inflict(r.killBroker, r.crashDatabase, r.killAllBrokers, r.restartDatabase)
	r.load.Finish(t)
	r.counter.finish(t)
}

func TestTheLogAndAGroupSurviveManyCrashes(t *testing.T) {
	longtest.Require(t)
	r := startCrashRun(t)
	faults := []func(){
		r.killBroker, r.killBroker, r.loseBroker, r.killAllBrokers, r.restartDatabase, r.crashDatabase, r.crashBoth,
	}
	for range 4 {
		rand.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
		r.inflict(faults...)
	}
	r.load.Finish(t)
	r.counter.finish(t)
}

// crashRun is three brokers on a database of their own, under the load of idempotent producers, a transactional
// one, and a group that keeps rebalancing.
type crashRun struct {
	*testing.T
	cluster *cluster
	server  *pgtest.Server
	load    *kafkaledger.Load
	counter *counter
}

func startCrashRun(t *testing.T) *crashRun {
	// With slow commits, most kills hit an append whose producer has to retry it.
	slowCommits := map[string]string{"commit_delay": "20000", "commit_siblings": "0", "fsync": "on"}
	r := &crashRun{T: t, server: pgtest.NewServer(t, slowCommits)}
	r.cluster = startClusterOn(t, pgtest.New(t, pgtest.On(r.server), pgtest.Finalized()).URL, 3)
	r.load = kafkaledger.Start(t, kafkaledger.Config{Topic: "ledger"}, r.cluster.brokers.KafkaAddresses())
	r.counter = startCounter(t, r.cluster)
	return r
}

// inflict causes each fault while the whole load is running.
func (r *crashRun) inflict(faults ...func()) {
	for _, fault := range faults {
		r.load.AwaitProgress(r)
		r.counter.awaitProgress(r.T)
		testkit.Pause(0, 200*time.Millisecond)
		fault()
	}
	r.load.AwaitProgress(r)
}

func (r *crashRun) anyBroker() *testkit.Member {
	return r.cluster.brokers[rand.IntN(len(r.cluster.brokers))]
}

func (r *crashRun) killBroker() {
	broker := r.anyBroker()
	broker.Kill()
	broker.Restart(r)
}

// loseBroker leaves a broker down until the load runs without it.
func (r *crashRun) loseBroker() {
	broker := r.anyBroker()
	broker.Kill()
	r.load.AwaitProgress(r)
	r.load.AwaitProgress(r)
	broker.Restart(r)
}

func (r *crashRun) killAllBrokers() {
	for _, broker := range r.cluster.brokers {
		broker.Kill()
	}
	for _, broker := range r.cluster.brokers {
		broker.Launch(r)
	}
	for _, broker := range r.cluster.brokers {
		broker.AwaitListening(r)
	}
}

func (r *crashRun) restartDatabase() {
	r.server.Stop()
	r.server.Start()
}

func (r *crashRun) crashDatabase() {
	r.server.Kill()
	r.server.Start()
}

// crashBoth kills a broker that cannot know whether its last commits succeeded.
func (r *crashRun) crashBoth() {
	broker := r.anyBroker()
	r.server.Kill()
	broker.Kill()
	r.server.Start()
	broker.Restart(r)
}
