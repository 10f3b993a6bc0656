package process

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/broker/internal/contract"
	"waggle/pg"
)

func TestWaitIncludesTheTasksThatOthersStartDuringShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tasks := NewTasks()
		var rounds atomic.Int64
		var released bool
		tasks.Every(time.Minute, func(time.Time) { rounds.Add(1) })
		tasks.Go(func() {
			<-tasks.Context().Done()
			time.Sleep(time.Hour)
			tasks.Go(func() { released = true })
		})

		time.Sleep(150 * time.Second)
		tasks.Cancel()
		tasks.Wait()

		require.True(t, released)
		require.EqualValues(t, 2, rounds.Load())
		require.ErrorIs(t, context.Cause(tasks.Context()), contract.ErrClosed)
		require.False(t, tasks.Go(func() {}))
	})
}

func TestALockedQueueTakesOnlyItsShareOfTheSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slots, activities := &Slots{locking: newSemaphore(3)}, NewActivities(2)
		slots.hasFewConnections = func() bool { return false }
		waitForLock := func() error {
			<-t.Context().Done()
			return t.Context().Err()
		}
		for range 10 {
			go func() { _ = slots.ForQueue(t.Context(), activities.Of(1), waitForLock) }()
		}
		synctest.Wait()

		require.Equal(t, 2, slots.InUse().Queue)
		require.NoError(t, slots.ForQueue(t.Context(), activities.Of(2), func() error { return nil }))
	})
}

func TestOnlyALargeStepBackCounts(t *testing.T) {
	clock := NewClock(nil, NewTasks(), zap.NewNop(), DefaultTiming())
	clock.Observe(pg.Reading{})
	require.False(t, clock.HasReading())

	now := time.Now()
	clock.Observe(pg.Reading{Server: now, At: now})
	clock.Observe(pg.Reading{Server: now.Add(-time.Second), At: now})
	require.Zero(t, clock.SetBacks(), "a slow response")

	clock.Observe(pg.Reading{Server: now.Add(-time.Hour), At: now})
	require.EqualValues(t, 1, clock.SetBacks())
}
