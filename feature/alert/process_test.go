package alert

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// readAlerts returns a function that waits for an alert and returns all messages so far, as "STATE KEY".
func readAlerts(t *testing.T, c *client.Client) func(wanted string) []string {
	var all []string
	return func(wanted string) []string {
		t.Helper()
		for !strings.Contains(strings.Join(all, "\n"), wanted) {
			for _, received := range testkit.ReceiveMessages(t, c, "alerts", 1) {
				var m message
				require.NoError(t, json.Unmarshal(received.Data, &m))
				all = append(all, m.State+" "+received.Key)
			}
		}
		return all
	}
}

func TestLeaderChangesRepeatAndLoseNoAlert(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	f := &fixture{T: t, conn: testkit.ConnectTo(t, database.URL)}
	brokers := testkit.StartCluster(t, database.URL, 2, "WAGGLE_ALERT_QUEUE=alerts", "WAGGLE_ALERT_AFTER=200ms")
	leader, epoch, _ := brokers.AwaitLeader(t, brokers[0], 0)
	survivor := brokers.Others(leader)[0]
	await := readAlerts(t, testkit.NewClient(t, survivor.URL))

	f.addDeadTimer(ours, "lasting")
	f.addDeadTimer(ours, "ending")
	await("firing dead-timers:lasting")
	await("firing dead-timers:ending")

	// The leader is killed inside the transaction that pushes the next alert: after the append, before the commit.
	testkit.RunSQL(t, f.conn, `create function public.stall() returns trigger language plpgsql as $$ begin
			if new.value #> '{alerts,dead-timers,new,firing}' is not null then
				perform set_config('lock_timeout', '0', true), pg_advisory_xact_lock(1);
			end if;
			return new;
		end $$;
		create trigger stall before update on waggle.setting for each row execute function public.stall();
		select pg_advisory_lock(1)`)
	f.addDeadTimer(ours, "new")
	pgtest.AwaitBlocked(t, database.URL, f.conn.PgConn().PID())
	leader.Kill()
	f.sql(`delete from waggle.timer where queue = 'ending'`)
	f.sql(`select pg_advisory_unlock(1)`)

	brokers.AwaitLeader(t, survivor, epoch)
	await("firing dead-timers:new")
	await("resolved dead-timers:ending")
	f.sql(`delete from waggle.timer where queue = 'lasting'`)

	var timers []string
	for _, m := range await("resolved dead-timers:lasting") {
		if !strings.Contains(m, kindBrokerLost) { // whether it has fired yet depends on the machine's speed
			timers = append(timers, strings.Replace(m, "dead-timers:", "", 1))
		}
	}
	require.ElementsMatch(t,
		[]string{"firing lasting", "firing ending", "firing new", "resolved ending", "resolved lasting"}, timers)
}

func TestAnHTTPDestinationReceivesTheAlertOfAFollower(t *testing.T) {
	t.Parallel()
	type request struct {
		header  http.Header
		payload map[string]string
	}
	requests := make(chan request, 100)
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/broken" {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		body, _ := io.ReadAll(r.Body)
		received := request{header: r.Header}
		assert.NoError(t, json.Unmarshal(body, &received.payload))
		requests <- received
	}))
	t.Cleanup(receiver.Close)

	database := pgtest.New(t, pgtest.Finalized())
	file := testkit.ConnectorsFile(t, `destinations:
  on-call: {type: http, queue: alerts, baseUrl: "%[1]s/alerts"}
  billing: {type: http, queue: orders, baseUrl: "%[1]s/broken"}`, receiver.URL)
	leader := testkit.StartCluster(t, database.URL, 1, "WAGGLE_ALERT_QUEUE=alerts", "WAGGLE_ALERT_AFTER=200ms")[0]
	testkit.AwaitSQL(t, testkit.ConnectTo(t, database.URL),
		`exists (select from waggle.setting where name like 'alertreport:%')`)
	testkit.NewMember(t, "follower", database.URL, file, "WAGGLE_NEVER_LEAD=true").Restart(t)
	require.NoError(t, client.NewStream[int](testkit.NewClient(t, leader.URL), "orders").Send(t.Context(), 1))

	select {
	case got := <-requests:
		require.Equal(t, "connector:destination/billing", got.header.Get("X-Message-Key"))
		require.Equal(t, "alert.connector.firing", got.header.Get("X-Topic"))
		require.Contains(t, got.payload["summary"], "destination billing fails on follower: ")
		require.Len(t, got.payload, 6)
		_, err := time.Parse(time.RFC3339, got.payload["since"])
		require.NoError(t, err)
	case <-time.After(testkit.Timeout):
		t.Fatal("the receiver got no alert")
	}
}
