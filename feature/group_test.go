package feature_test

import (
	"context"
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/feature"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/pgtest"
)

func TestAGroupRetriesOnlyWhatWasRolledBack(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	database.Administer(t, `create table public.counter as select 0 as n; grant all on public.counter to public`)
	env := featuretest.Open(t, database.URL, nil).Env

	// increment adds 1 to the counter and returns the stored total. The first attempt ends with fail.
	increment := func(t *testing.T, fail func(context.Context, pg.Tx) error) (int, error) {
		database.Administer(t, `update public.counter set n = 0`)
		attempts := 0
		finish := func(ctx context.Context, tx *pg.BundleTx) error {
			attempts++
			_, err := tx.Tx().Exec(ctx, `update public.counter set n = n + 1`)
			if err != nil || attempts > 1 {
				return err
			}
			return fail(ctx, tx.Tx())
		}
		group := feature.NewGroup(env, 1, func([]string) feature.Pipeline {
			return func(*pgx.Batch) feature.Finish { return finish }
		})
		commitErr := group.Commit(t.Context(), "incr", 1)

		total, err := pg.ReadValue[int](t.Context(), env.DB, `select n from public.counter`)
		require.NoError(t, err)
		return total, commitErr
	}

	t.Run("a rollback is retried", func(t *testing.T) {
		total, err := increment(t, func(context.Context, pg.Tx) error { return errors.New("refused") })
		require.NoError(t, err)
		require.Equal(t, 1, total)
	})

	t.Run("an unknown outcome is returned", func(t *testing.T) {
		total, err := increment(t, func(ctx context.Context, tx pg.Tx) error {
			_, err := tx.Exec(ctx, "commit")
			require.NoError(t, err)
			return pg.ErrUnknownOutcome
		})
		require.Equal(t, 1, total)
		require.ErrorIs(t, err, pg.ErrUnknownOutcome)
	})
}
