package wiretap_test

import (
	"os"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/wiretap"
	"waggle/pg/pgtest"
)

func TestATapGroupsStatementsByRoundTrip(t *testing.T) {
	t.Parallel()
	tap := wiretap.New(t, pgtest.New(t).URL)
	conn, err := pgx.Connect(t.Context(), tap.URL()+"&default_query_exec_mode=exec")
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(t.Context())) }()
	relax, err := os.ReadFile("../../../pg/sql/flush/flush_relax.sql")
	require.NoError(t, err)
	tap.Take()

	batch := &pgx.Batch{}
	batch.Queue("begin")
	batch.Queue(string(relax))
	require.NoError(t, conn.SendBatch(t.Context(), batch).Close())
	_, err = conn.Exec(t.Context(), "rollback")
	require.NoError(t, err)

	trips := tap.Take()
	require.Equal(t, wiretap.Trips{{"begin", "flush_relax"}, {"rollback"}}, trips)
	require.Equal(t, 3, trips.Statements())
	require.Equal(t, wiretap.Trips{{"rollback"}}, trips.Without("flush_relax"))
	require.Equal(t, wiretap.Trips{{"begin", "flush_relax"}}, trips.With("flush_relax"))
	require.Empty(t, tap.Take())
}

func TestShapeIsTheSameForAFlushThatOverlaps(t *testing.T) {
	inLane := wiretap.Trip{"fence", "flush_gate", "flush_lock", "flush_append_alone"}
	overlapping := wiretap.Trip{"fence", "flush_gate", "flush_lock_wait", "flush_append_one"}
	general := wiretap.Trip{"fence", "flush_gate", "flush_lock", "flush_append"}

	require.Equal(t, inLane.Shape(), overlapping.Shape())
	require.NotEqual(t, inLane.Shape(), general.Shape())
}
