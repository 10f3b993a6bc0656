package schema_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/migration"
)

func TestTheTablesOfJobEndingsGetThePrivilegesOfCursors(t *testing.T) {
	t.Parallel()
	m := openAt(t, migration.JobEndings-1)
	conn := open(t, m.db.URL)
	execute(t, conn, "grant insert on waggle.cursor to pg_monitor")

	m.start()

	const query = `select has_table_privilege('pg_monitor', $1::text, 'insert')
		and not has_table_privilege('pg_monitor', $1::text, 'delete')`
	tables := []string{"deferred_job", "dropped_range", "idle_run", "idle_period", "unique_job", "flow", "flow_job"}
	for _, table := range tables {
		var copied bool
		require.NoError(t, conn.QueryRow(t.Context(), query, "waggle."+table).Scan(&copied))
		require.True(t, copied, table)
	}
}

func TestTheUpgradeDiscardsSizesThatAFormatRewriteMayHaveOutdated(t *testing.T) {
	t.Parallel()
	m := openAt(t, migration.JobEndings-1)
	conn := open(t, m.db.URL)
	execute(t, conn, `insert into waggle.queue (tenant, name, version)
		values (gen_random_uuid(), 'rewritten', 3), (gen_random_uuid(), 'unchanged', 1)`)
	execute(t, conn, `insert into waggle.partition_stat (partition_id, queue_id, segments)
		select id, id, 1 from waggle.queue`)

	m.start()

	const discarded = `select string_agg(q.name, ',') from waggle.queue q
		join waggle.partition_stat s on s.queue_id = q.id where s.start < 0`
	require.Equal(t, "rewritten", one[string](t, conn, discarded))
}
