package e2e_test

import (
	"math/rand/v2"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"

	"waggle/api/sqs/sqstest"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger/sqsledger"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

func TestQueuesSurviveCrashes(t *testing.T) {
	t.Parallel()
	r := crashStart(t, "on")
	r.inflict(r.killAllBrokers, r.loseBroker, r.killBroker)
	r.verify()
}

func TestQueuesSurviveManyCrashes(t *testing.T) {
	longtest.Require(t)
	for _, mesh := range []string{"on", "off"} {
		t.Run("mesh "+mesh, func(t *testing.T) {
			r := crashStart(t, mesh)
			faults := []func(){
				r.killBroker, r.killBroker, r.loseBroker, r.killAllBrokers,
				r.loseCommitResponses, r.interruptDatabase, r.crashDatabase,
			}
			for range 3 {
				rand.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
				r.inflict(faults...)
			}
			r.verify()
		})
	}
}

// crashRun is three brokers on a database of their own, under the load of SQS clients that send each request to a
// random broker.
type crashRun struct {
	*testing.T
	server  *pgtest.Server
	proxy   *pgtest.Proxy
	brokers testkit.Cluster
	load    *sqsledger.Load
}

func crashStart(t *testing.T, mesh string) *crashRun {
	// With slow commits, most kills hit a transaction whose client never learns the outcome.
	slowCommits := map[string]string{"commit_delay": "10000", "commit_siblings": "0", "fsync": "on"}
	r := &crashRun{T: t, server: pgtest.NewServer(t, slowCommits)}
	r.proxy = pgtest.NewProxy(t, pgtest.New(t, pgtest.On(r.server), pgtest.Finalized()).URL)
	r.brokers = testkit.StartSQSCluster(t, r.proxy.URL(), 3, "WAGGLE_MESH="+mesh)

	var clients []*sdk.Client
	for _, url := range r.brokers.SQSURLs() {
		clients = append(clients, sqstest.NewClient(t, url))
	}
	r.load = sqsledger.Start(t, clients,
		sqsledger.Queue{Name: "standard"},
		sqsledger.Queue{Name: "per-queue.fifo", Scope: "queue"},
		sqsledger.Queue{Name: "per-group.fifo", Scope: "messageGroup", Delay: time.Second},
	)
	return r
}

func (r *crashRun) anyBroker() *testkit.Member { return r.brokers[rand.IntN(len(r.brokers))] }

// inflict causes each fault while the whole load is running.
func (r *crashRun) inflict(faults ...func()) {
	for _, fault := range faults {
		r.load.AwaitProgress(r)
		testkit.Pause(0, 200*time.Millisecond)
		fault()
	}
	r.load.AwaitProgress(r)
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
	broker.Restart(r)
}

func (r *crashRun) killAllBrokers() {
	for _, broker := range r.brokers {
		broker.Kill()
	}
	for _, broker := range r.brokers {
		broker.Launch(r)
	}
	for _, broker := range r.brokers {
		broker.AwaitListening(r)
	}
}

// loseCommitResponses cuts connections whose transaction has just committed.
func (r *crashRun) loseCommitResponses() {
	for range 20 {
		select {
		case <-r.proxy.CutOnCommit(pgtest.BeforeAnswer):
		case <-time.After(testkit.Timeout):
			r.Fatal("no transaction commits")
		}
	}
}

// interruptDatabase makes the database unreachable for longer than any visibility timeout, and ends all connections.
func (r *crashRun) interruptDatabase() {
	r.proxy.Blackhole(true)
	testkit.Pause(2*time.Second, 4*time.Second)
	r.proxy.Cut()
	r.proxy.Blackhole(false)
}

func (r *crashRun) crashDatabase() {
	r.server.Kill()
	r.server.Start()
}

// verify drains the queues and audits their histories.
func (r *crashRun) verify() {
	r.load.AwaitCoverage(r)
	r.load.Finish(r)
}
