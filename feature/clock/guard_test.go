package clock

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/faketime"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

func TestAStepForwardDuringABatchDeletesNothing(t *testing.T) {
	server := faketime.NewServer(t)
	plane := featuretest.New(t, pgtest.On(server.Server))
	conn := testkit.ConnectTo(t, plane.URL)
	testkit.RunSQL(t, conn, "create table public.aged as values (now()), (now() - interval '2 hours')")
	left := func() (rows int) {
		require.NoError(t, conn.QueryRow(t.Context(), "select count(*) from public.aged").Scan(&rows))
		return rows
	}

	fenced, _ := plane.Lead(t)
	duringTransaction := func() {}
	job := New(plane.Env, nil, nil).Guard(func(ctx context.Context) (int64, bool, error) {
		return 0, false, fenced.Do(ctx, func(ctx context.Context, tx pgx.Tx) error {
			duringTransaction()
			_, err := tx.Exec(ctx, "delete from public.aged where column1 < clock_timestamp() - interval '1 hour'")
			return err
		})
	})

	_, _, err := job(t.Context())
	require.NoError(t, err)
	require.Equal(t, 1, left(), "with a steady clock, the old row is deleted")

	duringTransaction = func() { server.SetClock(t, jump) }
	_, _, err = job(t.Context())
	require.NoError(t, err)
	require.Equal(t, 1, left(), "a row was deleted 1 hour early")
}
