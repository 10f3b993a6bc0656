package scaletest_test

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/internal/testkit/releasetest"
	"waggle/pg/pgtest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

func requireScale(t *testing.T) {
	if os.Getenv("WAGGLE_TEST_SCALE") == "" {
		t.Skip("run `make test-scale`")
	}
}

func TestTwelveBrokersOnAStockServer(t *testing.T) {
	requireScale(t)
	for _, mesh := range []string{"on", "off"} {
		t.Run("mesh "+mesh, func(t *testing.T) {
			database := stockDatabase(t)
			c := startUnderLoad(t, 16, database, database, "WAGGLE_MESH="+mesh)

			c.grow(t, 12)
			c.brokers[1:].AwaitShares(t, 5, 8)
			c.work(t)
			require.LessOrEqual(t, c.work(t), int64(78+11), "four fifths, and one for each broker with a blocked pool")

			c.shrink(t, 3)
			c.brokers[1:].AwaitShares(t, 28, 31)
			c.finish(t)
		})
	}
}

func TestThirtyBrokersBehindPgBouncer(t *testing.T) {
	requireScale(t)
	pgtest.RequirePreparedStatements(t)
	database := stockDatabase(t)
	pooled := pgtest.NewPgBouncerWith(t, database,
		pgtest.PreparedStatements, "default_pool_size = 40", "max_client_conn = 1000")
	c := startUnderLoad(t, 6, database, pooled, "WAGGLE_DIRECT_URL="+database)

	for _, size := range []int{12, 21, 30} { // more starts at once would starve a small machine's database
		c.grow(t, size)
		c.work(t)
	}
	c.brokers[1:].AwaitShares(t, 0)
	c.work(t)

	c.shrink(t, 3)
	c.finish(t)
}

// stockDatabase returns the URL of an empty database, for a role that cannot use the reserved connections.
func stockDatabase(t *testing.T) string {
	server := pgtest.NewServer(t, map[string]string{"max_connections": "100"})
	return pgtest.New(t, pgtest.On(server), pgtest.Empty()).URL
}

// loadedCluster is a cluster behind a balancer. Its first broker is of release 0.6.0.
type loadedCluster struct {
	// members has all brokers that may ever run, and brokers those that do.
	members, brokers testkit.Cluster
	balancer         *balancer
	streams          *ledger.Workload
	jobs             []*ledger.Jobs
	// peak is the most connections since the last call of work.
	peak atomic.Int64
}

func startUnderLoad(t *testing.T, producers int, direct, database string, settings ...string) *loadedCluster {
	c := &loadedCluster{}
	settings = append(settings, "WAGGLE_DRAIN_DELAY=2s")
	for i := range 30 {
		c.members = append(c.members, testkit.NewMember(t, fmt.Sprint("broker-", i+1), database, settings...))
	}
	older, err := releasetest.Named(t, "0.6.0").Builder(t)()
	require.NoError(t, err)
	c.members[0].Build = older
	c.brokers = c.members[:3]
	for _, m := range c.brokers {
		m.Restart(t)
	}

	var watching sync.WaitGroup
	watching.Go(func() { c.watchConnections(t, direct) })
	t.Cleanup(watching.Wait)

	c.balancer = startBalancer(t, c.brokers)
	urls := []string{c.balancer.URL}
	c.streams = ledger.StartStrict(t, "streams", urls, producers, producers*3/2)
	c.jobs = []*ledger.Jobs{
		ledger.StartJobs(t, ledger.JobGroup{Queue: "keys", Delivery: client.PerKey}, urls),
		ledger.StartJobs(t, ledger.JobGroup{Queue: "messages", Delivery: client.PerMessage, Trickle: true}, urls),
	}
	c.work(t)
	return c
}

// watchConnections logs in again and again, as an operator's psql would.
func (c *loadedCluster) watchConnections(t *testing.T, database string) {
	const others = "select count(*) - 1 from pg_stat_activity where usename = current_user"
	ctx := context.WithoutCancel(t.Context())
	for ; t.Context().Err() == nil; testkit.Pace(100 * time.Millisecond) {
		conn, err := pgx.Connect(ctx, database)
		if !assert.NoError(t, err) {
			return
		}

		var open int64
		assert.NoError(t, conn.QueryRow(ctx, others).Scan(&open))
		assert.NoError(t, conn.Close(ctx))
		c.peak.Store(max(c.peak.Load(), open))
	}
}

// work lets the load run for a while. It returns the most connections since its last call.
func (c *loadedCluster) work(t *testing.T) int64 {
	testkit.Pace(6 * time.Second)
	c.streams.AwaitProgress(t)
	for _, jobs := range c.jobs {
		jobs.AwaitProgress(t, 20)
	}

	peak := c.peak.Swap(0)
	t.Logf("%d brokers: at most %d connections, %d requests so far", len(c.brokers), peak, c.balancer.requests.Load())
	return peak
}

// grow starts all missing brokers at once.
func (c *loadedCluster) grow(t *testing.T, size int) {
	added := c.members[len(c.brokers):size]
	for _, m := range added {
		m.Launch(t)
	}
	for _, m := range added {
		m.AwaitListening(t)
		c.brokers = c.members[:len(c.brokers)+1]
		c.balancer.use(c.brokers)
	}
}

func (c *loadedCluster) shrink(t *testing.T, size int) {
	removed := c.brokers[size:]
	c.brokers = c.brokers[:size]
	c.balancer.use(c.brokers)
	for _, m := range removed {
		m.Signal(syscall.SIGTERM)
	}
	for _, m := range removed {
		require.Zero(t, m.ExitCode(t, testkit.Timeout))
	}
}

func (c *loadedCluster) finish(t *testing.T) {
	c.work(t)
	c.streams.Finish(t, true)
	for _, jobs := range c.jobs {
		jobs.Drain(t)
		jobs.Audit(t)
	}
}
