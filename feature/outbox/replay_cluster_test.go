package outbox_test

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// holdMarks keeps a relay from marking rows as sent. It waits there until the lock is released, and then fails.
const holdMarks = `
	select pg_advisory_lock(1);
	create function hold() returns trigger language plpgsql as $$ begin
		perform pg_advisory_xact_lock_shared(1);
		raise 'not marked';
	end $$;
	create trigger hold before update on outbox for each row when (new.state = 'sent') execute function hold()`

func TestAReplayIsDeliveredOnceThroughAKill(t *testing.T) {
	t.Parallel()
	const rows = 2500
	application := newQueueBoxDatabase(t)
	conn := testkit.ConnectTo(t, application)
	testkit.RunSQL(t, conn, `insert into outbox (topic, key, payload, headers)
		select 'q', 'k', to_jsonb(n), '{"h":"v"}' from generate_series(1, $1::int) n`, rows)

	file := testkit.ConnectorsFile(t, "outboxes: {app: {databaseUrl: %q}}", application)
	brokers := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 2, file)
	leader, _, _ := brokers.AwaitLeader(t, brokers[0], 0)
	follower := brokers.Others(leader)[0]
	c, shell := testkit.NewClient(t, follower.URL), testkit.Shell{T: t, URL: follower.URL}
	originals := testkit.ReceiveMessages(t, c, "q", rows)
	testkit.AwaitSQL(t, conn, "bool_and(state = 'sent') from outbox")
	testkit.AwaitSQL(t, conn, fmt.Sprintf("id = '%s' from outbox where sequence = 1", originals[0].TransactionID))

	requireBadReplaysAreRefused(t, shell)
	require.Equal(t, "would replay 2500\n", shell.Run(0, "", "outbox replay --topic q --since 1h --dry-run"))

	testkit.RunSQL(t, conn, holdMarks)
	id := uuid.NewString()
	require.Equal(t, "replayed 2500\n", shell.Run(0, "", "outbox replay app --topic q --since 1h --replay-id "+id))
	testkit.AwaitSQL(t, conn,
		`exists (select from pg_stat_activity where datname = current_database() and wait_event = 'advisory')`)
	leader.Kill()
	testkit.RunSQL(t, conn, `select pg_advisory_unlock(1); drop trigger hold on outbox;
		update outbox set lease_expires_at = now() where state = 'processing'`)

	testkit.AwaitSQL(t, conn, "bool_and(state = 'sent') from outbox")
	require.Equal(t, "replayed 0\n", shell.Run(0, "", "outbox replay --topic q --replay-id "+id))
	replayed := append(testkit.ReceiveMessages(t, c, "q", rows), testkit.FiredMessages(t, c, "q")...)
	require.Equal(t, rows, len(replayed))
	for i, m := range replayed {
		require.Equal(t, strconv.Itoa(i+1), string(m.Data))
		require.Equal(t, originals[i].TransactionID+":replay:"+id, m.TransactionID)
		require.Equal(t, map[string]string{"h": "v"}, m.Headers)
	}

	result, err := c.ReplayOutbox(t.Context(), "app", client.OutboxReplay{IDs: []string{originals[6].TransactionID}})
	require.NoError(t, err)
	require.EqualValues(t, 1, result.Replayed)
	require.Equal(t, "7", string(testkit.ReceiveMessages(t, c, "q", 1)[0].Data))
}

func requireBadReplaysAreRefused(t *testing.T, shell testkit.Shell) {
	require.Contains(t, shell.Run(2, "", "outbox replay app"), "select rows with")

	const outboxes = "/api/v1/system/outboxes/"
	valid := `{"topic":"q","replayId":"` + uuid.NewString() + `"}`
	for _, body := range []string{
		"", "null", "[]", "{}", `{"topic":1}`, `{"since":"today","dryRun":true}`, `{"topic":"q","replayId":"1"}`,
		strings.Replace(valid, "{", `{"createdAfter":"2999-01-01T00:00:00Z",`, 1),
	} {
		require.Equal(t, http.StatusBadRequest, testkit.PostInbound(t, shell.URL+outboxes+"app/replay", body), body)
	}
	for path, status := range map[string]int{
		"app/replay?dryRun=true": http.StatusBadRequest,
		"other/replay":           http.StatusNotFound,
		"waggle/replay":          http.StatusConflict,
	} {
		require.Equal(t, status, testkit.PostInbound(t, shell.URL+outboxes+path, valid), path)
	}
}

// The rows need several requests, and the relay marks them as sent again while the replay runs.
func TestALargeReplayIsDeliveredOnceAndInOrder(t *testing.T) {
	longtest.Require(t)
	const rows = 120_000
	application := newQueueBoxDatabase(t)
	conn := testkit.ConnectTo(t, application)
	testkit.RunSQL(t, conn, `insert into outbox (topic, key, payload, state)
		select 'q', 'k', to_jsonb(n), 'sent' from generate_series(1, $1::int) n`, rows)
	testkit.RunSQL(t, conn, `create index on outbox (sequence) where state in ('pending', 'processing'); analyze`)

	file := testkit.ConnectorsFile(t, "outboxes: {app: {databaseUrl: %q}}", application)
	c := testkit.NewClient(t, testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1, file).URLs()...)
	result, err := c.ReplayOutbox(t.Context(), "app", client.OutboxReplay{Topic: "**"})
	require.NoError(t, err)
	require.Equal(t, client.OutboxReplayResult{ReplayID: result.ReplayID, Matched: rows, Replayed: rows}, result)

	testkit.AwaitSQL(t, conn, "not exists (select from outbox where state in ('pending', 'processing'))")
	replayed := append(testkit.ReceiveMessages(t, c, "q", rows), testkit.FiredMessages(t, c, "q")...)
	require.Equal(t, rows, len(replayed))
	for i, m := range replayed {
		require.Equal(t, strconv.Itoa(i+1), string(m.Data))
	}
}
