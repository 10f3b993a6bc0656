package e2e_test

import (
	"context"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

const (
	crashTopic      = "ledger"
	crashGroup      = "auditors"
	crashPartitions = 6
)

func TestTheLogAndAGroupSurviveCrashes(t *testing.T) {
	t.Parallel()
	r := startCrashRun(t)
	r.inflict(r.killBroker, r.crashDatabase, r.killAllBrokers, r.restartDatabase)
	r.verify()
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
	r.verify()
}

// crashRun is three brokers on a database of their own, under the load of idempotent producers and of a group that
// keeps rebalancing.
type crashRun struct {
	*testing.T
	cluster *cluster
	server  *pgtest.Server
	audit   *audit

	stopProducing context.CancelFunc
	producers     sync.WaitGroup
	stopChurning  context.CancelFunc
}

func startCrashRun(t *testing.T) *crashRun {
	// With slow commits, most kills hit an append whose producer has to retry it.
	slowCommits := map[string]string{"commit_delay": "20000", "commit_siblings": "0", "fsync": "on"}
	r := &crashRun{T: t, server: pgtest.NewServer(t, slowCommits), audit: newAudit()}
	r.cluster = startClusterOn(t, pgtest.New(t, pgtest.On(r.server), pgtest.Finalized()).URL, 3)
	r.cluster.createTopic(t, crashTopic, crashPartitions)

	var producing, churning context.Context
	producing, r.stopProducing = context.WithCancel(t.Context())
	churning, r.stopChurning = context.WithCancel(t.Context())
	var consumers sync.WaitGroup
	t.Cleanup(consumers.Wait)
	t.Cleanup(r.producers.Wait)

	codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.SnappyCompression(), kgo.ZstdCompression()}
	for id, codec := range codecs {
		r.producers.Go(func() { r.produce(producing, id, codec) })
	}
	consumers.Go(func() { r.consume(t.Context()) })
	consumers.Go(func() { r.consume(t.Context()) })
	consumers.Go(func() { r.churn(churning) })
	consumers.Go(func() { r.commitAsFencedMember(t.Context()) })
	return r
}

// inflict causes each fault while the whole load is running.
func (r *crashRun) inflict(faults ...func()) {
	for _, fault := range faults {
		r.awaitProgress()
		testkit.Pause(0, 200*time.Millisecond)
		fault()
	}
	r.awaitProgress()
}

func (r *crashRun) awaitProgress() {
	before := r.audit.progress()
	testkit.Eventually(r, "records are produced and consumed, the group rebalances, and a stale commit is refused",
		func() bool { return r.Failed() || r.audit.progress().exceeds(before) })
	require.False(r, r.Failed())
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
	r.awaitProgress()
	r.awaitProgress()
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

// verify ends the load, and compares the log with what the producers and the group saw.
func (r *crashRun) verify() {
	r.stopProducing()
	r.stopChurning()
	r.producers.Wait()

	var stored int
	for partition := range crashPartitions {
		eventually(r.T, "the end of the log is known", func() bool {
			fetched, err := r.cluster.http.Fetch(r.Context(), crashTopic, strconv.Itoa(partition), 0)
			stored += int(fetched.End)
			return err == nil
		})
	}

	r.cluster.awaitCommitted(r.T, crashGroup, stored)
	r.audit.check(r.T, r.cluster.read(r.T, crashTopic, stored))
	r.Logf("%+v", r.audit.progress())
}
