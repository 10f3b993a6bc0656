package schema_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/migration"
)

func TestTheTablesOfJobEndingsGetThePrivilegesOfCursors(t *testing.T) {
	t.Parallel()
	db, m := openFinalized(t)
	conn := open(t, db.URL)
	_, err := m.Down(t.Context(), migration.JobEndings-1)
	require.NoError(t, err)
	execute(t, conn, "grant insert on waggle.cursor to pg_monitor")

	_, err = m.Up(t.Context(), 0)
	require.NoError(t, err)

	const query = `select has_table_privilege('pg_monitor', $1::text, 'insert')
		and not has_table_privilege('pg_monitor', $1::text, 'delete')`
	for _, table := range []string{"deferred_job", "dropped_range", "idle_run", "idle_period"} {
		var copied bool
		require.NoError(t, conn.QueryRow(t.Context(), query, "waggle."+table).Scan(&copied))
		require.True(t, copied, table)
	}
}
