package node_test

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// A broker freezes in the middle of a flush, which has locked a partition. The others can push to it soon, and what the thawed broker
// answers is true.
func TestAFrozenBrokerLosesItsLocks(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t)
	c := testkit.StartCluster(t, database.URL, 2)
	c.AwaitMesh(t)
	frozen, other := c[0], c[1]
	push := func(payload int) string {
		return fmt.Sprintf(`{"items":[{"queue":"q","partition":"p","payload":%d}]}`, payload)
	}
	require.Contains(t, testkit.Call(t, http.MethodPost, frozen.URL+"/api/v1/push", push(1)).Body, "queued")

	conn := testkit.ConnectTo(t, database.SuperURL)
	answered, want := make(chan string, 1), 2
	countAnswer := func() {
		if strings.Contains(<-answered, "queued") { // not if it timed out
			want++
		}
	}
	send := func() {
		answer, err := testkit.TryCall(t.Context(), http.MethodPost, frozen.URL+"/api/v1/push", push(2))
		answered <- fmt.Sprint(answer.Body, err)
	}
	t.Cleanup(func() { frozen.Signal(syscall.SIGCONT) })
	for attempt := 1; !freezeInFlush(t, database.SuperURL, frozen, send); attempt++ {
		require.Less(t, attempt, 10, "the broker was never frozen inside a flush")
		t.Log("the freeze missed the flush")
		frozen.Signal(syscall.SIGCONT)
		countAnswer()
	}

	other.Log.Await(t, "WG0212")
	testkit.Eventually(t, "the other broker pushes to the partition", func() bool {
		return strings.Contains(testkit.Call(t, http.MethodPost, other.URL+"/api/v1/push", push(3)).Body, "queued")
	})
	frozen.Signal(syscall.SIGCONT)
	countAnswer()
	var stored int
	require.NoError(t, conn.QueryRow(t.Context(), "select sum(count) from waggle.segment").Scan(&stored))
	require.Equal(t, want, stored)
}

// Each broker in turn freezes at a random moment under load, until the others have gone on without it.
func TestFreezesLoseNothing(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	c := startJobCluster(t, nil)
	stream := ledger.Start(t, "stream", c.brokers.URLs(), 4, 3)
	for round := range 15 {
		frozen := c.brokers[round%len(c.brokers)]
		c.killWorkers(t)
		frozen.Signal(syscall.SIGSTOP)
		testkit.Pause(time.Second, 4*time.Second) // some thaw just as their sessions are ended
		frozen.Signal(syscall.SIGCONT)
	}

	ended := countLogged(c.brokers, "WG0212")
	t.Logf("%d sessions were ended", ended)
	require.NotZero(t, ended)
	stream.Finish(t, true)
	c.audit(t)
}

// freezeInFlush stops the broker while a push waits at the gate, and reports whether that left a flush open. It can miss: leader jobs
// and new connections wait at the gate too, and signals are asynchronous.
func freezeInFlush(t *testing.T, url string, m *testkit.Member, push func()) bool {
	watcher := testkit.ConnectTo(t, url)
	anySession := func(condition string) (found bool) {
		require.NoError(t, watcher.QueryRow(t.Context(), `select exists (select from pg_stat_activity a
			where datname = current_database() and application_name = 'waggle ' || $1
			and `+condition+`)`, m.Name).Scan(&found))
		return found
	}
	tx, err := testkit.ConnectTo(t, url).Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), "lock table waggle.gate in access exclusive mode")
	require.NoError(t, err)
	go push()
	testkit.Eventually(
		t,
		"the flush waits at the gate",
		func() bool { return anySession("wait_event_type = 'Lock' and query like '%pg_current_xact_id%'") },
	)
	m.Signal(syscall.SIGSTOP)
	require.NoError(t, tx.Rollback(t.Context()))
	const isRunning = "wait_event_type is distinct from 'Client' and pg_blocking_pids(pid) = '{}'"
	testkit.Eventually(t, "the statements already sent have run", func() bool {
		return !anySession(isRunning)
	})

	var xid string
	require.NoError(t, watcher.QueryRow(t.Context(), `select coalesce(max(backend_xid::text), '')
		from pg_stat_activity a
		where datname = current_database() and application_name = 'waggle ' || $1 and wait_event = 'ClientRead'
		and exists (select from pg_locks l
			where l.pid = a.pid and l.relation = 'waggle.segment'::regclass and l.mode = 'RowExclusiveLock')`,
		m.Name).Scan(&xid))
	if xid == "" {
		return false
	}

	// A commit that was sent before the signal arrived can still end the transaction.
	var status string
	testkit.Eventually(t, "the flush has ended", func() bool {
		require.NoError(t, watcher.QueryRow(t.Context(), "select pg_xact_status($1::text::xid8)", xid).Scan(&status))
		return status != "in progress"
	})
	return status == "aborted"
}
