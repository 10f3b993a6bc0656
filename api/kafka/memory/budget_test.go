package memory_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/api/kafka/memory"
)

const megabyte = 1 << 20

func cancelled() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func TestReservationsTakeAtMostHalfOfTheBudget(t *testing.T) {
	t.Parallel()
	budget := memory.NewBudget(8 * megabyte)
	first, second := budget.NewAccount().NewHold(), budget.NewAccount().NewHold()

	require.True(t, first.Reserve(4*megabyte))
	require.False(t, second.Reserve(megabyte))
	require.NoError(t, second.Resize(cancelled(), 4*megabyte), "bytes that have arrived may use the other half")

	first.Release()
	second.Release()
	require.Zero(t, budget.Used())
}

func TestOnlyOneRequestOverdrawsTheBudget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		budget := memory.NewBudget(megabyte)
		first, second := budget.NewAccount().NewHold(), budget.NewAccount().NewHold()
		require.NoError(t, first.Resize(t.Context(), 5*megabyte))

		resized := make(chan error, 1)
		go func() { resized <- second.Resize(t.Context(), 5*megabyte) }()
		synctest.Wait()
		require.Empty(t, resized)

		small := budget.NewAccount().NewHold()
		require.True(t, small.Reserve(memory.Allowance), "an allowance does not depend on the budget")
		require.ErrorIs(t, small.Resize(cancelled(), memory.Allowance+1), context.Canceled)

		first.Release()
		require.NoError(t, <-resized)
	})
}

func TestHalfReadRequestsDoNotWaitForEachOther(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const limit, request = 8 * megabyte, 4 * megabyte
		budget := memory.NewBudget(limit)
		holds := make([]memory.Hold, 8)
		for i := range holds {
			holds[i] = budget.NewAccount().NewHold()
			require.NoError(t, holds[i].Resize(t.Context(), megabyte))
		}

		var growing sync.WaitGroup
		for i := range holds {
			growing.Go(func() {
				defer holds[i].Release()
				for size := megabyte; size <= request; size *= 2 {
					if holds[i].Resize(t.Context(), size) != nil || budget.Used() > limit+request {
						t.Errorf("%d bytes are in use", budget.Used())
					}
				}
			})
		}
		growing.Wait()
		require.Zero(t, budget.Used())
	})
}

func TestBuffersHaveTheLengthAndCapacityThatWerePromised(t *testing.T) {
	t.Parallel()
	for _, size := range []int{0, 1, 512, 513, megabyte, megabyte - 1, 16 * megabyte, 16*megabyte + 1} {
		buffer := memory.NewBuffer(size)
		require.Len(t, buffer.Bytes, size)
		require.Equal(t, memory.Capacity(size), cap(buffer.Bytes))
		buffer.Recycle()
	}
}

func TestTheOverdraftEndsWhenOtherRequestsReturnTheirMemory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		budget := memory.NewBudget(8 * megabyte)
		burst, longPoll := budget.NewAccount().NewHold(), budget.NewAccount().NewHold()
		require.NoError(t, burst.Resize(t.Context(), 8*megabyte))
		require.NoError(t, longPoll.Resize(t.Context(), megabyte))
		burst.Release()

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		large := budget.NewAccount().NewHold()
		require.NoError(t, large.Resize(ctx, 8*megabyte), "the long poll is within the budget again")
		require.Error(t, longPoll.Resize(ctx, 2*megabyte), "only one request overdraws")
	})
}
