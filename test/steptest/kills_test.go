package steptest

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

const rounds, ordersPerRound = 10, 50

// Two tenants send 500 checkouts and 120 reviews each. Every round kills a broker and a worker of each tenant, every
// other one the leader. Two rounds also restart PostgreSQL, once as after a crash.
func TestCheckoutsSurviveKills(t *testing.T) {
	testkit.Program(t) // it skips the test before the server starts
	server := pgtest.NewServer(t, map[string]string{"fsync": "off"})
	database := pgtest.New(t, pgtest.On(server), pgtest.Finalized())
	brokers := testkit.StartCluster(t, database.URL, 3,
		"--tenancy-header", "--trusted-proxy", "WAGGLE_ENCRYPTION_KEY="+strings.Repeat("ab", 32))
	plain, encrypted := newTenant(t, brokers, false), newTenant(t, brokers, true)
	tenants := []*tenant{plain, encrypted}
	restarts := map[int]func(){3: server.Stop, 7: server.StopImmediately}

	for round := range rounds {
		victim := brokers[rand.N(len(brokers))]
		if round%2 == 0 {
			victim, _, _ = brokers.AwaitLeader(t, victim, 0)
		}
		var submits sync.WaitGroup
		for _, each := range tenants {
			each.startReviews()
			submits.Go(func() { each.submit(each.orders[round*ordersPerRound:][:ordersPerRound]) })
		}

		testkit.Pause(100*time.Millisecond, time.Second)
		victim.Kill()
		for _, each := range tenants {
			each.replaceWorker(rand.N(len(each.workers)))
		}
		victim.Restart(t)

		if stop := restarts[round]; stop != nil {
			stop()
			server.Start()
		}
		submits.Wait()
		require.False(t, t.Failed())
	}

	for _, each := range tenants {
		each.awaitOrders()
		each.awaitReviews()
	}
	conn := testkit.ConnectTo(t, database.URL)
	rejections := len(tenants) * rounds * reviewsPerRound / len(reviewEndings)
	testkit.AwaitSQL(t, conn, "not exists (select from waggle.replay)")
	testkit.AwaitSQL(t, conn, fmt.Sprintf("(select count(*) = %d from waggle.dead_letter)", rejections))
	for _, each := range tenants {
		each.auditJournal()
		each.auditUndos()
	}

	const readable = `select count(*) from (
			select q.tenant, s.body from waggle.job_step s join waggle.queue q on q.id = s.queue_id
			union all select tenant, body from waggle.signal) stored
		where tenant = $1 and position($2::bytea in body) > 0`
	var inPlain, inEncrypted int
	require.NoError(t, conn.QueryRow(t.Context(), readable, plain.id, []byte(secretPrefix)).Scan(&inPlain))
	require.NoError(t, conn.QueryRow(t.Context(), readable, encrypted.id, []byte(secretPrefix)).Scan(&inEncrypted))
	require.Positive(t, inPlain)
	require.Zero(t, inEncrypted)
}
