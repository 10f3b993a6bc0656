package node_test

import (
	"context"
	"net/url"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

const standbyConnectors = `
sources:
  hooks: {type: http, queue: events, aggregateIdPath: $.series}
  retried: {type: http, queue: retried-webhook}
outboxes:
  shop: {databaseUrl: %q, after: delete}`

// shortestCut outlasts the brokers' statement timeouts, the leases and the visibility timeouts of the load.
const shortestCut = 20 * time.Second

// A commit that waits for a synchronous standby becomes visible on the primary when its wait is interrupted. The
// brokers must not take it for durable: whatever a client was told must still be true on the promoted standby.
//
// WAGGLE_TEST_FAILOVER_PROGRAM names a binary to test instead of this checkout's.
func TestACutOffStandbyIsPromoted(t *testing.T) {
	if os.Getenv("WAGGLE_TEST_FAILOVER") == "" {
		t.Skip("run `make test-failover`")
	}
	t.Run("commits time out", func(t *testing.T) { promoteCutOffStandby(t, "") })
	t.Run("sessions are ended", func(t *testing.T) { promoteCutOffStandby(t, "pg_terminate_backend") })
	t.Run("commits are cancelled", func(t *testing.T) { promoteCutOffStandby(t, "pg_cancel_backend") })
}

// promoteCutOffStandby takes the SQL function that interrupts waiting commits, or none to leave that to the brokers.
func promoteCutOffStandby(t *testing.T, interrupt string) {
	c := startReplicatedCluster(t)
	load := startStandbyLoad(t, c)
	load.awaitProgress(t)
	retries := prepareRetries(t, c.idle, c.withoutSpool[0])
	c.standby.CatchUp()

	// The spool is replayed while the standby is cut off.
	c.spoolRoute.Blackhole(true)
	c.spoolRoute.Cut()
	load.awaitSpooling(t)
	c.standby.Lag()
	c.spoolRoute.Blackhole(false)

	stopInterrupting := c.interruptCommits(t, interrupt)
	retries.start(t)
	testkit.Pace(shortestCut)
	retries.awaitAttempts(t)
	stopInterrupting()

	load.kafka.PauseGroup()
	c.primary.Kill()
	load.partition.NoteFailover()
	retries.notePrimaryKilled()
	c.standby.Promote()
	c.spoolRoute.Redirect(t, c.standby.SuperURL())
	awaitStoring(t, c.idle, c.withoutSpool[0], c.withoutSpool[1])
	load.stopSpool()
	awaitStoring(t, c.withSpool)

	// Each audit waits for its own clients, so that one that is stuck hides no other result.
	var audits sync.WaitGroup
	for _, named := range []map[string]func(*testing.T){load.audits(), retries.audits()} {
		for name, audit := range named {
			audits.Go(func() { t.Run(name, audit) })
		}
	}
	audits.Wait()
}

// replicatedCluster is three brokers with every listener, on a primary with a synchronous standby.
type replicatedCluster struct {
	primary *pgtest.Server
	standby *pgtest.Standby
	// database names both servers. shopDatabase is an application's, on a server that does not fail.
	database, shopDatabase string

	brokers, withoutSpool testkit.Cluster
	// withSpool reaches the database through spoolRoute, as through a service address.
	withSpool  *testkit.Member
	spoolRoute *pgtest.Proxy
	// idle is a fourth broker, which gets no load. On the others, a retry mostly shares a commit with new writes, and
	// so waits for the standby even if it would not alone.
	idle *testkit.Member
}

func startReplicatedCluster(t *testing.T) *replicatedCluster {
	c := &replicatedCluster{primary: pgtest.NewServer(t, nil)}
	// The standby needs the same limit, and inherits only the settings in the data directory.
	testkit.RunSQL(t, testkit.ConnectTo(t, c.primary.SuperURL()), "alter system set max_connections = 200")
	c.primary.Stop()
	c.primary.Start()

	c.standby = pgtest.NewStandby(t, c.primary)
	c.standby.Synchronous()
	database := pgtest.New(t, pgtest.On(c.primary), pgtest.Empty())
	c.database = withFallback(t, database.URL, database.On(c.standby.Server))
	c.spoolRoute = pgtest.NewProxy(t, database.URL)

	c.shopDatabase = pgtest.New(t, pgtest.Empty()).URL
	testkit.RunSQL(t, testkit.ConnectTo(t, c.shopDatabase), runDDL(t))
	connectors := testkit.ConnectorsFile(t, standbyConnectors, c.shopDatabase)

	// The first broker leads, so the leader's jobs run on while the spool's route is down.
	first := startReplicatedBroker(t, "broker-1", c.database, connectors)
	testkit.Cluster{first}.AwaitLeader(t, first, 0)
	second := startReplicatedBroker(t, "broker-2", c.database, connectors)
	c.withSpool = startReplicatedBroker(t, "broker-3", c.spoolRoute.URL(), connectors, "WAGGLE_SPOOL_DIR="+t.TempDir())
	c.withoutSpool = testkit.Cluster{first, second}
	c.brokers = testkit.Cluster{first, second, c.withSpool}

	// A Kafka listener would get a share of the producers. With many lanes, a request seldom queues behind another.
	c.idle = startReplicatedBroker(t, "idle", c.database, connectors, "WAGGLE_KAFKA_LISTEN=", "WAGGLE_LANES=16")
	return c
}

func startReplicatedBroker(t *testing.T, name, database string, settings ...string) *testkit.Member {
	// Each waiting commit holds a connection. With the default pool, few retries would reach the database.
	m := testkit.NewMember(t, name, database, "WAGGLE_POOL=44")
	m.Build = os.Getenv("WAGGLE_TEST_FAILOVER_PROGRAM")
	m.EnableKafka(t)
	m.EnableSQS(t)
	m.Environ = append(m.Environ, settings...)
	m.Restart(t)
	return m
}

// awaitStoring waits until each broker commits pushes.
func awaitStoring(t *testing.T, brokers ...*testkit.Member) {
	for _, m := range brokers {
		own := testkit.NewClient(t, m.URL)
		testkit.Eventually(t, m.Name+" stores pushes", func() bool {
			testkit.BackOff(t.Context())
			results, err := own.Push(t.Context(), []client.Item{{Queue: "available"}})
			return err == nil && results[0].Status == client.Queued
		})
	}
}

// withFallback returns a database URL that leads to whichever of two servers accepts writes.
func withFallback(t *testing.T, first, second string) string {
	both, err := url.Parse(first)
	require.NoError(t, err)
	fallback, err := url.Parse(second)
	require.NoError(t, err)

	query := both.Query()
	query.Set("target_session_attrs", "read-write")
	both.RawQuery = query.Encode()
	both.Host += "," + fallback.Host
	return both.String()
}

// interruptCommits keeps calling an SQL function on each broker session that waits for the standby.
func (c *replicatedCluster) interruptCommits(t *testing.T, function string) (stop func()) {
	if function == "" {
		return func() {}
	}
	conn := testkit.ConnectTo(t, c.primary.SuperURL())
	statement := "select " + function + "(pid) from pg_stat_activity" +
		" where wait_event = 'SyncRep' and application_name like 'waggle%'"

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	var interrupted int64
	running.Go(func() {
		for ctx.Err() == nil {
			tag, _ := conn.Exec(ctx, statement) // the count below shows a failure
			interrupted += tag.RowsAffected()
			testkit.Pace(250 * time.Millisecond)
		}
	})

	return func() {
		cancel()
		running.Wait()
		require.NotZero(t, interrupted, "no commit waited for the standby")
	}
}
