package process_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/process"
	"waggle/pg"
	"waggle/pg/pgtest"
)

func TestASmallShareAdmitsFewerLockWaits(t *testing.T) {
	db, err := pg.Open(t.Context(), pg.Config{URL: pgtest.New(t).URL, FlushConns: pg.FlushConnsFor(1)})
	require.NoError(t, err)
	defer db.Close()

	for share, want := range map[int]int{6: 1, 7: 2} {
		db.SetConnectionShare(share)
		synctest.Test(t, func(t *testing.T) {
			slots := process.NewSlots(db, nil, 1, process.DefaultTiming())
			queue := process.NewActivities(2).Of(1)
			locked, unlock := context.WithCancel(t.Context())
			wait := func() error {
				<-locked.Done()
				return nil
			}

			var running sync.WaitGroup
			defer running.Wait()
			defer unlock()
			for range 3 {
				running.Go(func() { _ = slots.ForQueue(t.Context(), queue, wait) })
				running.Go(func() { slots.ForBlockingFlush(func() { _ = wait() }) })
			}
			synctest.Wait()
			require.Equal(t, process.SlotCounts{Queue: want, Solo: want}, slots.InUse())
		})
	}
}
