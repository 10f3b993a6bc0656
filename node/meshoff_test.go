package node_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// Without gossip everything is the same, only later.
func TestWithoutMesh(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t)
	c := testkit.StartCluster(t, db.URL, 3, "WAGGLE_MESH=off")
	t.Run("nothing is lost and all is in order", func(t *testing.T) {
		w := ledger.Start(t, "orders", c.URLs(), 4, 3)
		testkit.Pause(time.Second, 1500*time.Millisecond)
		w.Finish(t, true)
	})
	t.Run("an ack through another broker lets the rest go", func(t *testing.T) {
		ackElsewhere(t, c, func() {})
	})
	t.Run("a configuration binds the very next call on the other brokers", func(t *testing.T) {
		configurationBinds(t, c, db.URL)
	})
	t.Run("parked pops hold no connection and are woken by polls", func(t *testing.T) {
		parkedPops(t, c, db, 30, func() {})
	})
}

func TestAThousandParkedPopsAreIdleWithoutMesh(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	server, counted := countingServer(t)
	db := pgtest.New(t, pgtest.On(server))
	c := testkit.StartCluster(t, db.URL, 3, "WAGGLE_MESH=off")

	parkedPops(t, c, db, 200, func() {
		testkit.Pace(3 * time.Second) // the pauses between re-checks grow to their full length
		statements := statementCounter(t, db, counted)
		began := time.Now()
		before := statements()
		testkit.Pace(10 * time.Second) // one statistics pass falls into it

		rate := float64(statements()-before) / time.Since(began).Seconds() / float64(len(c))
		t.Logf("%.1f statements per second and broker", rate)
		require.LessOrEqual(t, rate, 5.0, "statements per second and broker while idle")
	})
}

// countingServer counts statements if the server's packages allow it; otherwise transactions have to do.
func countingServer(t *testing.T) (server *pgtest.Server, counted bool) {
	t.Helper()
	err := testkit.ConnectTo(t, pgtest.New(t, pgtest.Empty()).URL).QueryRow(t.Context(),
		"select exists (select from pg_available_extensions where name = 'pg_stat_statements')").Scan(&counted)
	require.NoError(t, err)
	settings := map[string]string{}
	if counted {
		settings["shared_preload_libraries"] = "pg_stat_statements"
	} else {
		t.Log("pg_stat_statements is not installed: counting transactions instead of statements")
	}
	return pgtest.NewServer(t, settings), counted
}

func configurationBinds(t *testing.T, c testkit.Cluster, database string) {
	// Only a broker with a key turns encryption on.
	key := "WAGGLE_ENCRYPTION_KEY=" + strings.Repeat("ab", 32)
	keyed := testkit.NewMember(t, "keyed", database, "WAGGLE_MESH=off", key)
	keyed.Restart(t)
	first := testkit.NewClient(t, keyed.URL)
	pusher, popper := testkit.NewClient(t, c[1].URL), testkit.NewClient(t, c[2].URL)
	configure := func(option string, value any) {
		_, err := first.Configure(t.Context(), client.Configuration{Queue: "tuned", Options: map[string]any{option: value}})
		require.NoError(t, err)
	}
	push := func(id string) client.PushStatus {
		results, err := pusher.Push(t.Context(), []client.Item{{Queue: "tuned", TransactionID: id}})
		var refused *client.NotStoredError
		require.True(t, err == nil || errors.As(err, &refused), "%v", err)
		return results[0].Status
	}
	pop := func() (ids []string) {
		got, err := popper.Pop(t.Context(), client.PopRequest{Queue: "tuned", AutoAck: true})
		require.NoError(t, err)
		if got != nil {
			for _, m := range got.Messages {
				ids = append(ids, m.TransactionID)
			}
		}
		return ids
	}
	require.Equal(t, client.Queued, push("warm"))
	require.Equal(t, []string{"warm"}, pop(), "both brokers know the queue by now")

	configure("delayedProcessing", 3600)
	require.Equal(t, client.Queued, push("late"))
	require.Empty(t, pop(), "the delay hides it")
	configure("delayedProcessing", 0)
	require.Equal(t, []string{"late"}, pop())

	configure("encryptionEnabled", true)
	require.Equal(t, client.Failed, push("secret"), "nothing may be stored in clear")
	configure("encryptionEnabled", false)
	require.Equal(t, client.Queued, push("secret"))

	require.Equal(t, client.Duplicate, push("secret"))
	configure("dedupWindowSeconds", 0)
	require.Equal(t, client.Queued, push("secret"))
	require.Equal(t, []string{"secret", "secret"}, pop())

	configure("dedupWindowSeconds", 60)
	require.Equal(t, client.Queued, push("once"))
	require.Equal(t, client.Duplicate, push("once"))
	existed, err := first.DeleteQueue(t.Context(), "tuned")
	require.NoError(t, err)
	require.True(t, existed)
	require.Empty(t, pop())
	require.Equal(t, client.Queued, push("once"), "what it would be a duplicate of is gone")
	require.Equal(t, []string{"once"}, pop())
}

// parkedPops parks five pops on each queue, calls idle, and checks that one push to each queue reaches exactly one pop.
func parkedPops(t *testing.T, c testkit.Cluster, db *pgtest.Database, queues int, idle func()) {
	const popsEach = 5
	ctx, cancel := context.WithCancel(t.Context())
	var parked sync.WaitGroup
	defer parked.Wait()
	defer cancel()
	clients := make([]*client.Client, len(c))
	for i, m := range c {
		clients[i] = testkit.NewClient(t, m.URL)
	}
	name := func(i int) string { return fmt.Sprintf("parked-%03d", i) }
	answers := make([]atomic.Int32, queues)
	for i := range queues {
		for range popsEach {
			parked.Go(func() {
				got, err := clients[i%len(c)].Pop(ctx, client.PopRequest{
					Queue: name(i), Batch: 1, Wait: true, Timeout: 5 * time.Minute, AutoAck: true,
				})
				if err == nil && got != nil {
					answers[i].Add(1)
				}
			})
		}
	}
	total := func() (pops int) {
		for _, m := range c {
			pops += int(m.Metric(t, "waggle_broker_parked_pops"))
		}
		return pops
	}
	testkit.Eventually(t, "all pops are parked", func() bool { return total() == queues*popsEach })

	idle()
	var connections int
	require.NoError(t, testkit.ConnectTo(t, db.SuperURL).QueryRow(t.Context(),
		"select count(*) from pg_stat_activity where datname = current_database() and usename = $1",
		pgtest.Role).Scan(&connections))
	require.Less(t, connections, 60, "parked pops hold no connection")
	require.Equal(t, queues*popsEach, total(), "nobody left meanwhile")

	for i := range queues {
		results, err := clients[(i+1)%len(c)].Push(t.Context(), []client.Item{{Queue: name(i), Partition: "p"}})
		require.NoError(t, err)
		require.Equal(t, client.Queued, results[0].Status)
	}

	// Without polls the pops would wait for their timeout, which is much longer than this waits.
	for i := range queues {
		testkit.Eventually(t, "one pop receives the push to "+name(i), func() bool { return answers[i].Load() == 1 })
	}
	testkit.Eventually(t, "the other pops are still parked", func() bool { return total() == queues*(popsEach-1) })
}

// statementCounter reads how many statements the brokers have sent, transaction control and settings left out.
// Transaction control includes the history fence, which opens every transaction without a round trip of its own.
func statementCounter(t testing.TB, db *pgtest.Database, counted bool) func() int {
	t.Helper()
	conn := testkit.ConnectTo(t, db.SuperURL)
	query := "select xact_commit + xact_rollback from pg_stat_database where datname = current_database()"
	if counted {
		_, err := conn.Exec(t.Context(), "create extension if not exists pg_stat_statements")
		require.NoError(t, err)
		query = `select sum(calls)::int from pg_stat_statements s join pg_roles r on r.oid = s.userid
			where rolname = '` + pgtest.Role + `' and query !~* '^\s*(begin|commit|rollback|start|set)\M'
			and query not like '-- Mark.Fence,%'`
	}
	return func() (statements int) {
		require.NoError(t, conn.QueryRow(t.Context(), query).Scan(&statements))
		return statements
	}
}
