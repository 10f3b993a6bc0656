package budget_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/lib/budget"
)

func held(t *testing.T, b *budget.Budget, size int64) *budget.Hold {
	t.Helper()
	hold := b.NewHold()
	require.True(t, hold.TryResize(size))
	return &hold
}

// acquiring returns once Acquire has finished or is waiting.
func acquiring(ctx context.Context, hold *budget.Hold, size int64) <-chan error {
	result := make(chan error, 1)
	go func() { result <- hold.Acquire(ctx, size) }()
	synctest.Wait()
	return result
}

func TestATimeoutLeavesTheHoldUnchanged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := budget.New(10)
		held(t, b, 6)
		hold := held(t, b, 4)

		start := time.Now()
		require.ErrorIs(t, hold.Resize(t.Context(), 5, time.Second), context.DeadlineExceeded)
		require.Equal(t, time.Second, time.Since(start))
		require.EqualValues(t, 4, hold.Size())
		require.EqualValues(t, 10, b.Used())
		require.False(t, b.Waiting())
	})
}

func TestAnOversizedRequestPassesAloneAndInOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := budget.New(10)
		first, large := held(t, b, 2), held(t, b, 0)
		largeResult := acquiring(t.Context(), large, 100)
		smallResult := acquiring(t.Context(), held(t, b, 0), 1)
		require.True(t, b.Waiting())
		require.True(t, first.TryResize(1), "shrinking does not queue")
		synctest.Wait()
		require.Empty(t, largeResult)
		require.Empty(t, smallResult)

		first.Release()
		require.NoError(t, <-largeResult)
		require.True(t, large.TryResize(200), "it has the whole budget already")
		synctest.Wait()
		require.Empty(t, smallResult)

		large.Release()
		require.NoError(t, <-smallResult)
	})
}

func TestCancelledRequestsLeaveTheQueue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := budget.New(10)
		held(t, b, 5)
		ctx, cancel := context.WithCancel(t.Context())
		large := acquiring(ctx, held(t, b, 0), 10)
		require.Error(t, held(t, b, 0).Resize(t.Context(), 1, time.Second))
		small := acquiring(t.Context(), held(t, b, 0), 1)

		cancel()
		require.ErrorIs(t, <-large, context.Canceled)
		require.NoError(t, <-small)
		require.EqualValues(t, 6, b.Used())
	})
}

func TestGrowingHoldsDoNotDeadlock(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := budget.New(10)
		var growing sync.WaitGroup
		for _, hold := range []*budget.Hold{held(t, b, 3), held(t, b, 3), held(t, b, 4)} {
			growing.Go(func() {
				defer hold.Release()
				for i := range int64(1000) {
					assert.NoError(t, hold.Acquire(t.Context(), 12-i%12))
					assert.LessOrEqual(t, b.Used(), b.Size())
				}
			})
		}
		growing.Wait()
		require.Zero(t, b.Used())
	})
}

func TestACallerMaySetItsOwnLimit(t *testing.T) {
	t.Parallel()
	b := budget.New(10)
	hold := b.NewHold()
	require.False(t, hold.ResizeWithin(6, 5))
	require.True(t, hold.ResizeWithin(20, 20))
	require.True(t, hold.ResizeWithin(15, 5))
	require.EqualValues(t, 15, b.Used())
}

func TestReleaseIsIdempotent(t *testing.T) {
	t.Parallel()
	b := budget.New(10)
	hold := held(t, b, 4)
	hold.Release()
	hold.Release()
	new(budget.Hold).Release()
	require.Zero(t, b.Used())
}

func TestOnlyWaitingAllocates(t *testing.T) {
	b := budget.New(10)
	require.Zero(t, testing.AllocsPerRun(100, func() {
		hold := b.NewHold()
		defer hold.Release()
		_ = hold.Resize(t.Context(), 5, time.Second)
		_ = hold.Acquire(t.Context(), 100)
	}))
}
