package node_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func TestNewDatabaseIsFinalizedAfterItsFirstBrokerIsKilled(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Empty())
	super := testkit.ConnectTo(t, database.SuperURL)
	// The trigger blocks schema creation after the first few migrations, until this session releases its lock.
	_, err := super.Exec(t.Context(), `
		create function public.stall() returns event_trigger language plpgsql as $$ begin
			perform pg_advisory_xact_lock(1) where to_regclass('waggle.setting') is not null;
		end $$;
		create event trigger stall on ddl_command_end execute function public.stall();
		select pg_advisory_lock(1)`)
	require.NoError(t, err)
	first := testkit.NewMember(t, "first", database.URL)
	first.Launch(t)
	testkit.Eventually(t, "schema creation stalls", func() (stalled bool) {
		const waiting = "select exists (select from pg_stat_activity where datname = current_database() and wait_event = 'advisory')"
		require.NoError(t, super.QueryRow(t.Context(), waiting).Scan(&stalled))
		return stalled
	})
	first.Kill()
	require.NoError(t, super.Close(t.Context()))
	require.Zero(t, statusOf(t, testkit.Program(t), database.URL).Database.Current)

	testkit.StartCluster(t, database.URL, 3)
	status := statusOf(t, testkit.Program(t), database.URL)
	require.Equal(t, schema.BuildKnows, status.Database.Current)
	require.Greater(t, status.Database.Floor, 1)
	require.Empty(t, status.Build.PendingFinalize)
}
