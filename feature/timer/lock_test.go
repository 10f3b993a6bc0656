package timer_test

import (
	"context"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/feature/timer"
	"waggle/internal/testkit"
	"waggle/pg"
	"waggle/pg/pgtest"
)

func TestTimersAreLockedInKeyOrder(t *testing.T) {
	t.Parallel()
	f := newFixture(t)

	// lockedInOrder requires that write has not locked timer b while it waits for timer a.
	lockedInOrder := func(t *testing.T, write func() error) {
		holder := testkit.ConnectTo(t, f.URL)
		testkit.RunSQL(t, holder, `begin; select from waggle.timer where timer_key = 'a' for update`)
		done := make(chan error, 1)
		go func() { done <- write() }()
		pgtest.AwaitBlocked(t, f.URL, holder.PgConn().PID())

		_, err := holder.Exec(t.Context(), `select from waggle.timer where timer_key = 'b' for update nowait`)
		testkit.RunSQL(t, holder, `rollback`)
		require.NoError(t, <-done)
		require.NoError(t, err, "b must not be locked before a")
	}

	f.run(t, "by an insert", func(t *testing.T, own uuid.UUID) {
		f.do(t, own, after(0, "a", "1"), after(0, "b", "1"))
		timers := []*timer.Timer{f.get(t, own, "b"), f.get(t, own, "a")}
		lockedInOrder(t, func() error { return timer.Insert(t.Context(), f.conn, timers) })
	})

	f.run(t, "by a request", func(t *testing.T, own uuid.UUID) {
		f.do(t, own, after(0, "a", "1"), after(0, "b", "1"))
		request, err := f.service.Prepare(t.Context(), own, "", []timer.Operation{cancel("b"), cancel("a")})
		require.NoError(t, err)

		withoutLockTimeout := func(ctx context.Context, tx *pg.BundleTx) error {
			if _, err := tx.Tx().Exec(ctx, `set local lock_timeout = 0`); err != nil {
				return err
			}
			return request.Apply(ctx, tx)
		}
		lockedInOrder(t, func() error { return f.Env.Transact(t.Context(), withoutLockTimeout) })
	})
}
