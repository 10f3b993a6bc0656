package pgconnect_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/internal/storage/pgconnect"
)

func awaitOpen(t *testing.T, pool *pgconnect.Pool, most int32) {
	t.Helper()
	require.Eventually(t, func() bool { return pool.Stat().TotalConns() <= most }, time.Minute, time.Millisecond)
}

// requireExhausted waits for long enough that the pool counts as blocked.
func requireExhausted(t *testing.T, pool *pgconnect.Pool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*pgconnect.BlockedAfter)
	defer cancel()
	require.ErrorIs(t, pool.Ping(ctx), context.DeadlineExceeded)
}

func TestASmallerShareClosesConnectionsAfterTheirRequests(t *testing.T) {
	t.Parallel()
	group, a, b := twoPools(t, limitedDatabase(t, -1), 0)
	group.ManualTrim()
	hold(t, a, 5)()
	release := hold(t, b, 5)

	group.SetShare(3)
	require.True(t, group.Limited())
	awaitOpen(t, a, 1)
	require.EqualValues(t, 5, b.Stat().AcquiredConns())
	release()
	awaitOpen(t, b, 2)

	group.SetShare(12)
	require.False(t, group.Limited())
	hold(t, a, 6)
	hold(t, b, 6)
}

func TestABlockedPoolExceedsItsShareByALittleAndForAWhile(t *testing.T) {
	t.Parallel()
	group, a, b := twoPools(t, limitedDatabase(t, -1), 0)
	group.ManualTrim()
	group.SetShare(2)

	release := hold(t, a, 2)
	requireExhausted(t, a)
	waited, gaveUp := a.LimitWaits()
	require.Positive(t, waited)
	require.Positive(t, gaveUp)
	require.NoError(t, b.Ping(t.Context()))
	release()

	group.EndOverdraft()
	awaitOpen(t, a, 1)
}

func TestABlockedPoolTakesAReservedSlotOfTheSmallestCap(t *testing.T) {
	t.Parallel()
	_, a, b := twoPools(t, limitedDatabase(t, -1), 2)
	hold(t, b, 1)()

	release := hold(t, a, 2)
	require.Zero(t, b.Stat().TotalConns())
	requireExhausted(t, b)
	release()

	require.NoError(t, b.Ping(t.Context()))
	awaitOpen(t, a, 1)
}

func TestPoolsTakeTurnsWhileAReservedSlotIsBorrowed(t *testing.T) {
	t.Parallel()
	group, a, b := twoPools(t, limitedDatabase(t, -1), 2)
	hold(t, a, 1)()
	hold(t, b, 1)()

	giveBack, err := pgconnect.BorrowIn(group.Lend(t.Context()))
	require.NoError(t, err)
	require.LessOrEqual(t, a.Stat().TotalConns()+b.Stat().TotalConns(), int32(1))
	stop := keepBusy(t, a, 2)
	for range 3 {
		require.NoError(t, a.Ping(t.Context()))
		require.NoError(t, b.Ping(t.Context()))
	}
	stop()

	giveBack()
	hold(t, a, 1)
	hold(t, b, 1)
}

func TestAPoolWithABacklogGetsIdleSlots(t *testing.T) {
	t.Parallel()
	group, a, b := twoPools(t, limitedDatabase(t, -1), 0)
	group.ManualTrim()
	group.SetShare(3)
	hold(t, b, 2)()

	defer keepBusy(t, a, 50)()
	awaitOpen(t, b, 1)
}

// keepBusy runs short statements until stop is called.
func keepBusy(t *testing.T, pool *pgconnect.Pool, clients int) (stop func()) {
	busy, cancel := context.WithCancel(t.Context())
	var requests errgroup.Group
	for range clients {
		requests.Go(func() (err error) {
			for busy.Err() == nil && err == nil {
				_, err = pool.Exec(t.Context(), "select pg_sleep(0.005)")
			}
			return err
		})
	}
	return func() {
		cancel()
		require.NoError(t, requests.Wait())
	}
}
