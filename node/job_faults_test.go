package node_test

import (
	"testing"
	"time"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// Key and message delivery keep their guarantees on three brokers while brokers, workers and PostgreSQL are killed.
func TestJobsSurviveKills(t *testing.T) {
	t.Parallel()
	jobsThroughKills(t, 1)
}

func TestJobsSurviveManyKills(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	jobsThroughKills(t, 12)
}

func jobsThroughKills(t *testing.T, rounds int) {
	for name, settings := range map[string][]string{"with the mesh": nil, "without the mesh": {"WAGGLE_MESH=off"}} {
		t.Run(name, func(t *testing.T) {
			if settings != nil {
				longtest.Require(t)
			}
			t.Parallel()
			c := startJobCluster(t, settings)
			for round := range rounds {
				c.killBrokers(t, round)
				c.killDatabase(t)
			}
			c.audit(t)
		})
	}
}

// jobCluster is three brokers on their own database server, under load.
type jobCluster struct {
	server   *pgtest.Server
	database string
	brokers  testkit.Cluster
	loads    []*ledger.Jobs
}

func startJobCluster(t *testing.T, settings []string) *jobCluster {
	c := &jobCluster{server: pgtest.NewServer(t, nil)}
	c.database = pgtest.New(t, pgtest.On(c.server), pgtest.Finalized()).URL
	c.brokers = testkit.StartCluster(t, c.database, 3, settings...)

	for _, group := range []ledger.JobGroup{
		{Queue: "keys", Delivery: client.PerKey},
		{Queue: "limited-keys", Delivery: client.PerKey, MaxInFlight: 16},
		{Queue: "limited-messages", Delivery: client.PerMessage, MaxInFlight: 16, RatePerSecond: 40},
	} {
		c.loads = append(c.loads, ledger.StartJobs(t, group, c.brokers.URLs()))
	}
	return c
}

// killWorkers waits until all groups make progress, and kills a worker of each at a random moment.
func (c *jobCluster) killWorkers(t *testing.T) {
	began := time.Now()
	for _, load := range c.loads {
		load.AwaitProgress(t, 10)
		load.KillWorker()
	}
	t.Logf("all groups made progress within %v", time.Since(began).Round(time.Millisecond))

	testkit.Pause(0, 100*time.Millisecond)
}

// killBrokers kills one broker, and later the two others at once.
func (c *jobCluster) killBrokers(t *testing.T, round int) {
	first := c.brokers[round%len(c.brokers)]
	for _, victims := range []testkit.Cluster{{first}, c.brokers.Others(first)} {
		c.killWorkers(t)
		for _, victim := range victims {
			victim.Kill()
			victim.Launch(t)
		}
		for _, victim := range victims {
			victim.AwaitListening(t)
		}
	}
}

func (c *jobCluster) killDatabase(t *testing.T) {
	c.killWorkers(t)
	c.server.Kill()
	c.server.Start()
}

func (c *jobCluster) audit(t *testing.T) {
	c.killWorkers(t)
	for _, load := range c.loads {
		load.Drain(t)
	}

	testkit.AwaitSQL(t, testkit.ConnectTo(t, c.database), "not exists (select from waggle.open_message)")
	for _, load := range c.loads {
		load.Audit(t)
	}
}
