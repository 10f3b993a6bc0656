package pg

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

func TestANewConnectionPlansStatementsThatReadSettings(t *testing.T) {
	t.Parallel()
	db, err := Open(t.Context(), Config{URL: pgtest.New(t, pgtest.Finalized()).URL})
	require.NoError(t, err)
	defer db.Close()
	conn, err := db.flushes.Acquire(t.Context())
	require.NoError(t, err)
	defer conn.Release()

	// Every version of PostgreSQL reads a setting to estimate such a comparison.
	const last = `select from waggle.queue
		where id > $1 and name > current_setting('waggle.locked') and name < current_setting('waggle.direct')`
	planner(last)(t.Context(), conn.Conn())

	var plans int
	row := conn.QueryRow(t.Context(), "select generic_plans from pg_prepared_statements where statement = $1", last)
	require.NoError(t, row.Scan(&plans))
	require.Equal(t, 1, plans)
}
