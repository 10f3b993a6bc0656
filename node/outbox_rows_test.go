package node_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

func TestALockedOutboxRowDelaysOnlyItsKey(t *testing.T) {
	t.Parallel()
	for _, table := range []string{"waggle.outbox", "outbox"} {
		t.Run(table, func(t *testing.T) {
			database := pgtest.New(t, pgtest.Finalized()).URL
			conn := connections(t, database, 1)[0]
			runSQL(t, conn, shell{T: t}.run(0, "", "outbox ddl"))
			runSQL(t, conn, "insert into "+table+" (topic, key, payload) values ('q', 'a', '1'), ('q', 'a', '2'), ('q', 'b', '3')")
			runSQL(t, conn, "begin; update "+table+" set payload = '10' where payload::text = '1'")
			c := newClient(t, startCluster(t, database, 1, connectorsFile(t, "outboxes: {app: {}}"))[0].url)
			require.Equal(t, map[string][]string{"b": {"3"}}, payloadsByKey(receiveMessages(t, c, "q", 1)))
			runSQL(t, conn, "commit")
			require.Equal(t, map[string][]string{"a": {"10", "2"}}, payloadsByKey(receiveMessages(t, c, "q", 2)))
		})
	}
}

func TestAnOutboxRowThatChangesAfterThePollIsReadAgain(t *testing.T) {
	t.Parallel()
	for _, table := range []string{"waggle.outbox", "outbox"} {
		t.Run(table, func(t *testing.T) {
			database := pgtest.New(t, pgtest.Finalized())
			conn := connectTo(t, database.SuperURL)
			runSQL(t, connectTo(t, database.URL), shell{T: t}.run(0, "", "outbox ddl"))
			// The trigger holds the relay between its poll and its write.
			runSQL(t, conn, `create function hold() returns trigger language plpgsql set lock_timeout = 0
					as 'begin perform pg_advisory_xact_lock_shared(7, 7); return null; end';
				create trigger hold before update or delete on `+table+` execute function hold();
				select pg_advisory_lock(7, 7);
				insert into `+table+` (topic, key, payload) values ('q', 'a', '1'), ('q', 'a', '2')`)
			c := newClient(t, startCluster(t, database.URL, 1, connectorsFile(t, "outboxes: {app: {}}"))[0].url)
			awaitSQL(t, conn, "exists (select from pg_stat_activity where pg_backend_pid() = any(pg_blocking_pids(pid)))")
			runSQL(t, conn, "update "+table+" set payload = '10' where payload::text = '1'")
			runSQL(t, conn, "select pg_advisory_unlock(7, 7)")
			require.Equal(t, []string{"10", "2"}, payloadsByKey(receiveMessages(t, c, "q", 2))["a"])
		})
	}
}

func TestRepairedTablesWithTheSameIDsShareAQueue(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	conn := connections(t, database, 1)[0]
	for _, table := range []string{"a", "b"} {
		runSQL(t, conn, strings.ReplaceAll(`create table T (id bigserial primary key, topic text default 'q', key text default 'T', payload json, state text);
			insert into T (payload, state) values ('1', 'pending'), ('2', 'pending'); update T set topic = 'q' where id = 1`, "T", table))
	}
	m := newMember(t, "broker", database, connectorsFile(t, "outboxes: {a: {table: a}, b: {table: b}}"))
	runSQL(t, conn, repairScript(t, m)+"insert into b (payload) values ('3')")
	m.restart(t)
	require.Equal(t, map[string][]string{"a": {"1", "2"}, "b": {"1", "2", "3"}}, payloadsByKey(receiveMessages(t, newClient(t, m.url), "q", 5)))
}

func TestAFollowerReportsAnOutboxThatItCannotRead(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	s := shell{T: t, url: startCluster(t, database.URL, 1, "WAGGLE_NEVER_LEAD=true")[0].url}
	database.Administer(t, "alter table waggle.outbox rename to elsewhere")
	eventually(t, "the error is listed", func() bool { return strings.Contains(s.run(0, "", "connector list"), "cannot read the table") })
}
