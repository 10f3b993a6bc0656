package timer_test

import (
	"context"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/feature/timer"
	"waggle/feature/timer/store"
	"waggle/internal/domain/switches"
	"waggle/internal/testkit"
)

func (f fixture) fire(t *testing.T, tenant uuid.UUID) []string {
	t.Helper()
	require.NoError(t, f.service.Fire(t.Context()))
	return f.Consume(t, tenant, "q")
}

func (f fixture) due(t *testing.T, limit, maxBytes int) []*timer.Timer {
	t.Helper()
	return f.dueBatch(t, limit, maxBytes).Timers
}

func (f fixture) dueBatch(t *testing.T, limit, maxBytes int) store.Batch {
	t.Helper()
	due, err := store.Due(t.Context(), f.Env.DB, store.Poll{Limit: limit, MaxBytes: maxBytes})
	require.NoError(t, err)
	return due
}

func TestATimerReplacedDuringFiringIsLeftAlone(t *testing.T) {
	t.Parallel()
	f, own := newFixture(t), uuid.New()
	f.do(t, own, after(-time.Hour, "replaced", "old"), after(-time.Minute, "unchanged", "1"))
	stale := f.due(t, 10, 1<<20)
	f.do(t, own, after(0, "replaced", "new"))

	taken, err := store.Take(t.Context(), f.conn, stale)
	require.NoError(t, err)
	require.Equal(t, []int{1}, taken, "the old content must not fire")

	require.NoError(t, store.Fail(t.Context(), f.Env.DB, stale, finalFailure))
	require.Equal(t, []string{"new"}, f.fire(t, own))
}

var finalFailure = store.Failure{Message: "failed", Attempts: 1, MaxAttempts: 1}

func TestAFailureSkipsLockedTimers(t *testing.T) {
	t.Parallel()
	f, own := newFixture(t), uuid.New()
	f.do(t, own, after(0, "free", "1"), after(0, "locked", "2"))
	holder := testkit.ConnectTo(t, f.URL)
	testkit.RunSQL(t, holder, `begin; select from waggle.timer where timer_key = 'locked' for update`)

	ctx, stop := context.WithTimeout(t.Context(), 20*time.Second) // ends a wait for the lock
	defer stop()
	require.NoError(t, store.Fail(ctx, f.Env.DB, f.due(t, 10, 1<<20), finalFailure))
	require.True(t, f.get(t, own, "free").Dead)
	require.False(t, f.get(t, own, "locked").Dead)
}

func TestFiring(t *testing.T) {
	t.Parallel()
	f := newFixture(t)

	f.run(t, "due timers fire once and in order", func(t *testing.T, own uuid.UUID) {
		f.do(t, own, after(-time.Minute, "a", "2"), after(-time.Hour, "b", "1"), after(time.Hour, "c", "3"))
		require.Equal(t, []string{"1", "2"}, f.fire(t, own))
		require.Empty(t, f.fire(t, own))
		require.Nil(t, f.get(t, own, "a"))
	})

	f.run(t, "a reused transaction ID fires again", func(t *testing.T, own uuid.UUID) {
		first, second := after(-time.Hour, "a", "1"), after(0, "b", "2")
		second.Message.TransactionID = first.Message.TransactionID
		f.do(t, own, first, second)
		require.Equal(t, []string{"1", "2"}, f.fire(t, own))
	})

	f.run(t, "a locked timer is skipped", func(t *testing.T, own uuid.UUID) {
		f.do(t, own, after(0, "a", "1"), after(0, "b", "2"))
		holder := testkit.ConnectTo(t, f.URL)
		testkit.RunSQL(t, holder, `begin; select from waggle.timer where timer_key = 'a' for update`)
		require.Equal(t, []string{"2"}, f.fire(t, own))

		testkit.RunSQL(t, holder, `rollback`)
		require.Equal(t, []string{"1"}, f.fire(t, own))
	})

	f.run(t, "tenants share a bounded batch", func(t *testing.T, own uuid.UUID) {
		f.do(t, own, after(-4*time.Hour, "a", "1"), after(-3*time.Hour, "b", "1"), after(-2*time.Hour, "c", "1"))
		f.do(t, uuid.New(), after(0, "z", "1"))
		require.Equal(t, "a z", keysOf(f.due(t, 2, 1<<20)))
		require.Equal(t, "a z", keysOf(f.due(t, 10, 600)))
	})

	f.run(t, "the fifth failure is final until the timer is replaced", func(t *testing.T, own uuid.UUID) {
		invalid := after(0, "a", "not zstd")
		invalid.Zstd = true
		f.do(t, own, invalid)
		for attempt := 1; attempt <= 5; attempt++ {
			testkit.RunSQL(t, f.conn, `update waggle.timer set due_at = deliver_at`)
			require.Empty(t, f.fire(t, own))
			require.Equal(t, attempt == 5, f.get(t, own, "a").Dead)
		}

		f.do(t, own, after(0, "a", "1"))
		require.Zero(t, f.get(t, own, "a").Attempts)
		require.Equal(t, []string{"1"}, f.fire(t, own))
	})

	f.run(t, "a locked partition uses up no attempt", func(t *testing.T, own uuid.UUID) {
		f.do(t, own, after(0, "a", "1"))
		f.fire(t, own)
		f.do(t, own, after(0, "a", "2"))
		testkit.RunSQL(t, testkit.ConnectTo(t, f.URL), `begin; select from waggle.partition for update`)

		require.NoError(t, f.service.Fire(t.Context()))
		postponed := f.get(t, own, "a")
		require.NotNil(t, postponed.LastError)
		require.Zero(t, postponed.Attempts)
	})

	f.run(t, "the switch stops firing", func(t *testing.T, own uuid.UUID) {
		f.do(t, own, after(0, "a", "1"))
		require.NoError(t, f.Env.Switches.Change(t.Context(), switches.TimerFiringDisabled, 0))
		require.Empty(t, f.fire(t, own))
	})
}
