package pgtest

import (
	"crypto/rand"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const databaseOID = "select oid from pg_database where datname = current_database()"

// privateTemplate selects a template whose spare copies no other test takes.
func privateTemplate() Option { return InSchema("reuse_" + strings.ToLower(rand.Text()[:12])) }

func TestAReusedDatabaseIsLikeANewOne(t *testing.T) {
	t.Parallel()
	template := privateTemplate()
	const state = `select concat_ws(' ',
		(select json_agg(l) from waggle.leader l), (select json_agg(s) from waggle.schema_step s),
		(select count(*) from waggle.queue), pg_total_relation_size('waggle.queue'),
		(select sum(n_tup_ins + n_tup_upd + n_tup_del) from pg_stat_user_tables))`
	const insert = "insert into waggle.queue (tenant, name) values (gen_random_uuid(), 'q') returning id"

	var oids []uint32
	var states []string
	for range 3 {
		user := &recorder{TB: t}
		db := New(user, template)
		conn := open(t, db.URL)
		oids = append(oids, one[uint32](t, conn, databaseOID))
		states = append(states, one[string](t, conn, state))
		require.Equal(t, 1, one[int](t, conn, insert))
		require.True(t, one[bool](t, conn, "select pg_try_advisory_lock(7)"))
		db.Administer(t, "update waggle.leader set epoch = 9; delete from waggle.schema_step")

		user.end()
		require.Error(t, conn.Ping(t.Context()), "a session outlived its test")
		_, err := Connect(t.Context(), db.URL)
		require.ErrorContains(t, err, "does not exist")
	}
	require.Equal(t, []uint32{oids[0], oids[0], oids[0]}, oids)
	require.Equal(t, []string{states[0], states[0], states[0]}, states)
}

func TestADatabaseWithChangesBeyondRowsIsDropped(t *testing.T) {
	t.Parallel()
	admin := open(t, sharedURL(t))
	for _, change := range []string{
		"create function mine() returns int return 1",
		"drop table waggle.trace",
		"alter table waggle.queue alter name drop not null",
		"alter table waggle.queue set (autovacuum_enabled = off)",
		"alter table waggle.queue enable row level security",
		"alter table waggle.queue alter id set increment by 2",
		"grant select on waggle.queue to public",
		"revoke select on pg_locks from public",
		"revoke execute on function pg_current_wal_lsn from public",
		"analyze waggle.leader",
		"vacuum waggle.queue",
		"select pg_stat_reset()",
		"alter database $name set work_mem = '1MB'",
		"alter database $name connection limit 1",
		"revoke connect on database $name from public",
		"alter role " + Role + " in database $name set work_mem = '1MB'",
	} {
		user := &recorder{TB: t}
		db := New(user)
		oid := one[uint32](t, open(t, db.URL), databaseOID)
		// The session stays open, so it reports its writes only when it is terminated.
		_, err := open(t, db.SuperURL).Exec(t.Context(), strings.ReplaceAll(change, "$name", db.Name))
		require.NoError(t, err)

		user.end()
		require.Zero(t, one[int](t, admin, "select count(*) from pg_database where oid = $1", oid), change)
	}
}

// BenchmarkDatabaseLifetime includes the cleanup after a test that has written to a few tables.
func BenchmarkDatabaseLifetime(b *testing.B) {
	New(b) // the server and the template
	for b.Loop() {
		user := &recorder{TB: b}
		New(user).Administer(b, `insert into waggle.queue (tenant, name) values (gen_random_uuid(), 'q');
			insert into waggle.partition (queue_id, name) values (1, 'p');
			insert into waggle.consumer_group (queue_id, name) values (1, 'g');
			insert into waggle.cursor (partition_id, group_id, committed) values (1, 1, 0)`)
		user.end()
	}
}
