package node_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/pg/pgtest"
)

// Three loaded brokers on a busy machine keep their leader and their sessions for ten minutes.
func TestNoLiveBrokerIsTakenForFrozen(t *testing.T) {
	if os.Getenv("WAGGLE_TEST_LEADER_SOAK") == "" {
		t.Skip("takes 24 minutes: make test-leader-soak")
	}
	for name, partitioned := range map[string]bool{"whole": false, "partitioned": true} {
		t.Run(name, func(t *testing.T) {
			database := pgtest.New(t, pgtest.Finalized()).URL
			c, cut := startBehindRelays(t, database, 3)
			_, epoch, _ := c.AwaitLeader(t, c[0], 0)
			stream := ledger.Start(t, "stream", c.URLs(), 3, 2)
			jobs := ledger.StartJobs(t, ledger.JobGroup{Queue: "jobs", Delivery: client.PerKey}, c.URLs())

			// Brokers stop watching a peer that has been dead for a minute, so the partition is renewed.
			for end := time.Now().Add(10 * time.Minute); time.Now().Before(end); {
				cut(partitioned)
				testkit.Pace(time.Minute)
				cut(false)
				c.AwaitMesh(t)
			}

			_, last, _ := c.AwaitLeader(t, c[0], 0)
			ended := countLogged(c, "WG0210") + countLogged(c, "WG0212")
			suspected := 0
			for _, m := range c {
				suspected += strings.Count(m.Log.String(), `"state":"suspect"`)
			}
			t.Logf("%d leader changes and %d ended sessions; peers were suspect %d times", last-epoch, ended, suspected)
			assert.Equal(t, epoch, last)
			assert.Zero(t, ended)

			stream.Finish(t, true)
			jobs.Drain(t)
			testkit.AwaitSQL(t, testkit.ConnectTo(t, database), "not exists (select from waggle.open_message)")
			jobs.Audit(t)
		})
	}
}

// While the mesh is cut, the database is the only witness. When it resumes after a pause, every stamp is old and every
// session seems to wait for its broker.
func TestAPausedServerAndACutMeshEndNoSession(t *testing.T) {
	requireLeaderSuite(t)
	server := pgtest.NewServer(t, nil)
	c, cut := startBehindRelays(t, pgtest.New(t, pgtest.On(server)).URL, 3)
	_, epoch, _ := c.AwaitLeader(t, c[0], 0)
	load := ledger.Start(t, "stream", c.URLs(), 3, 2)

	cut(true)
	for range 10 {
		load.AwaitProgress(t)
		server.Freeze()
		testkit.Pause(1500*time.Millisecond, 5*time.Second)
		server.Thaw()
		testkit.Pace(time.Second)
	}

	_, last, _ := c.AwaitLeader(t, c[0], 0)
	require.Equal(t, epoch, last)
	require.Zero(t, countLogged(c, "WG0208")+countLogged(c, "WG0212"))
	load.Finish(t, false)
}
