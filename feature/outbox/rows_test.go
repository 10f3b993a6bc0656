package outbox_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestALockedOutboxRowDelaysOnlyItsKey(t *testing.T) {
	t.Parallel()
	for _, table := range []string{"waggle.outbox", "outbox"} {
		t.Run(table, func(t *testing.T) {
			database := pgtest.New(t, pgtest.Finalized()).URL
			conn := testkit.Connections(t, database, 1)[0]
			testkit.RunSQL(t, conn, testkit.Shell{T: t}.Run(0, "", "outbox ddl"))
			testkit.RunSQL(
				t,
				conn,
				"insert into "+table+" (topic, key, payload) values ('q', 'a', '1'), ('q', 'a', '2'), ('q', 'b', '3')",
			)
			testkit.RunSQL(t, conn, "begin; update "+table+" set payload = '10' where payload::text = '1'")
			c := testkit.NewClient(
				t,
				testkit.StartCluster(t, database, 1, testkit.ConnectorsFile(t, "outboxes: {app: {}}"))[0].URL,
			)
			require.Equal(
				t,
				map[string][]string{"b": {"3"}},
				testkit.PayloadsByKey(testkit.ReceiveMessages(t, c, "q", 1)),
			)
			testkit.RunSQL(t, conn, "commit")
			require.Equal(
				t,
				map[string][]string{"a": {"10", "2"}},
				testkit.PayloadsByKey(testkit.ReceiveMessages(t, c, "q", 2)),
			)
		})
	}
}

func TestAnOutboxRowThatChangesAfterThePollIsReadAgain(t *testing.T) {
	t.Parallel()
	for _, table := range []string{"waggle.outbox", "outbox"} {
		t.Run(table, func(t *testing.T) {
			database := pgtest.New(t, pgtest.Finalized())
			conn := testkit.ConnectTo(t, database.SuperURL)
			testkit.RunSQL(t, testkit.ConnectTo(t, database.URL), testkit.Shell{T: t}.Run(0, "", "outbox ddl"))
			// The trigger holds the relay between its poll and its write.
			testkit.RunSQL(t, conn, `create function hold() returns trigger language plpgsql set lock_timeout = 0
					as 'begin perform pg_advisory_xact_lock_shared(7, 7); return null; end';
				create trigger hold before update or delete on `+table+` execute function hold();
				select pg_advisory_lock(7, 7);
				insert into `+table+` (topic, key, payload) values ('q', 'a', '1'), ('q', 'a', '2')`)
			c := testkit.NewClient(
				t,
				testkit.StartCluster(t, database.URL, 1, testkit.ConnectorsFile(t, "outboxes: {app: {}}"))[0].URL,
			)
			testkit.AwaitSQL(
				t,
				conn,
				"exists (select from pg_stat_activity where pg_backend_pid() = any(pg_blocking_pids(pid)))",
			)
			testkit.RunSQL(t, conn, "update "+table+" set payload = '10' where payload::text = '1'")
			testkit.RunSQL(t, conn, "select pg_advisory_unlock(7, 7)")
			require.Equal(t, []string{"10", "2"}, testkit.PayloadsByKey(testkit.ReceiveMessages(t, c, "q", 2))["a"])
		})
	}
}

func TestRepairedTablesWithTheSameIDsShareAQueue(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	conn := testkit.Connections(t, database, 1)[0]
	for _, table := range []string{"a", "b"} {
		testkit.RunSQL(
			t,
			conn,
			strings.ReplaceAll(
				`create table T (id bigserial primary key, topic text default 'q',
				key text default 'T', payload json, state text);
			insert into T (payload, state) values ('1', 'pending'), ('2', 'pending');
			update T set topic = 'q' where id = 1`,
				"T",
				table,
			),
		)
	}
	m := testkit.NewMember(t, "broker", database, testkit.ConnectorsFile(t, "outboxes: {a: {table: a}, b: {table: b}}"))
	testkit.RunSQL(t, conn, repairScript(t, m)+"insert into b (payload) values ('3')")
	m.Restart(t)
	require.Equal(
		t,
		map[string][]string{"a": {"1", "2"}, "b": {"1", "2", "3"}},
		testkit.PayloadsByKey(testkit.ReceiveMessages(t, testkit.NewClient(t, m.URL), "q", 5)),
	)
}

func TestAFollowerReportsAnOutboxThatItCannotRead(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	s := testkit.Shell{T: t, URL: testkit.StartCluster(t, database.URL, 1, "WAGGLE_NEVER_LEAD=true")[0].URL}
	database.Administer(t, "alter table waggle.outbox rename to elsewhere")
	testkit.Eventually(
		t,
		"the error is listed",
		func() bool { return strings.Contains(s.Run(0, "", "connector list"), "table check failed") },
	)
}
