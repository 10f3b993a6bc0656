package lineage_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"waggle/pg/internal/lineage"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func connect(t *testing.T, url string) *pgx.Conn {
	conn, err := pgtest.Connect(t.Context(), url)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

func run(t *testing.T, conn *pgx.Conn, sql string) {
	t.Helper()
	_, err := conn.Exec(t.Context(), sql)
	require.NoError(t, err)
}

func read(t *testing.T, conn *pgx.Conn) lineage.Mark {
	t.Helper()
	mark, err := lineage.Read(t.Context(), conn)
	require.NoError(t, err)
	return mark
}

func requireRefused(t *testing.T, conn *pgx.Conn, mark lineage.Mark, reason string) {
	t.Helper()
	_, err := conn.Exec(t.Context(), mark.Fence(true))
	var refused *pgconn.PgError
	require.ErrorAs(t, err, &refused, reason)
	require.True(t, lineage.Changed(refused), "%s: %v", reason, err)
}

func TestAFenceAcceptsOnlyItsMark(t *testing.T) {
	t.Parallel()
	conn := connect(t, pgtest.New(t).URL)
	mark := read(t, conn)
	require.True(t, mark.Installed())
	run(t, conn, mark.Fence(true))

	for name, change := range map[string]func(*lineage.Mark){
		"database": func(m *lineage.Mark) { m.Database++ },
		"table":    func(m *lineage.Mark) { m.Table++ },
		"writer":   func(m *lineage.Mark) { m.Writer++ },
		"start":    func(m *lineage.Mark) { m.Started++ },
	} {
		other := mark
		change(&other)
		requireRefused(t, conn, other, name)
	}

	for _, maintenance := range []string{
		"vacuum (freeze) waggle.schema_step",
		"vacuum (full) waggle.schema_step",
		"cluster waggle.schema_step using schema_step_pkey",
		"reindex table waggle.schema_step",
	} {
		run(t, conn, maintenance)
		require.Equal(t, mark, read(t, conn), maintenance)
		run(t, conn, mark.Fence(true))
	}

	for _, removal := range []string{"truncate waggle.schema_step", "drop table waggle.schema_step"} {
		run(t, conn, removal)
		require.False(t, read(t, conn).Installed(), removal)
		requireRefused(t, conn, mark, removal)
	}
}

func TestARestoreWaitsForATransactionThatHasPassedTheFence(t *testing.T) {
	t.Parallel()
	url := pgtest.New(t).URL
	broker, restore := connect(t, url), connect(t, url)
	run(t, broker, "begin;"+read(t, broker).Fence(false))

	_, err := restore.Exec(t.Context(), "begin; lock table waggle.schema_step nowait")
	require.ErrorContains(t, err, "55P03")
}

func TestATableWithoutItsKeyIsStillBeingLoaded(t *testing.T) {
	t.Parallel()
	conn := connect(t, pgtest.New(t, pgtest.Finalized()).URL)
	run(t, conn, "create table waggle.of_a_user (id int)")
	require.NoError(t, lineage.CheckLoaded(t.Context(), conn, schema.TableNames()))

	run(t, conn, "alter table waggle.queue drop constraint queue_pkey cascade")
	require.ErrorIs(t, lineage.CheckLoaded(t.Context(), conn, schema.TableNames()), lineage.ErrRestoring)
}
