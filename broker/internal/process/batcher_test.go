package process

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/pg"
)

// busyBatcher has all its reads blocked until finish. A key's value is the key and the history of its read.
type busyBatcher struct {
	*Batcher[int, [2]int]
	unblock chan struct{}
	sizes   chan int
	lookups sync.WaitGroup
}

func newBusyBatcher(t *testing.T) *busyBatcher {
	b := &busyBatcher{unblock: make(chan struct{}), sizes: make(chan int, 2*maxBatch)}
	b.Batcher = NewBatcher(func(ctx context.Context, keys []int) (values [][2]int, err error) {
		if keys[0] < 0 {
			<-b.unblock
		} else {
			b.sizes <- len(keys)
		}
		_ = pg.Rely(ctx, 9) // binds a context as a statement does
		for _, key := range keys {
			values = append(values, [2]int{key, int(pg.HistoryOf(ctx))})
		}
		return values, ctx.Err()
	})
	for range batchReads {
		b.start(t, 1, -1)
	}
	return b
}

func (b *busyBatcher) start(t *testing.T, history pg.History, key int) {
	b.lookups.Go(func() {
		ctx := pg.InHistory(t.Context(), history)
		value, err := b.Get(ctx, key)
		assert.NoError(t, err)
		assert.Equal(t, [2]int{key, int(pg.HistoryOf(ctx))}, value)
	})
	synctest.Wait()
}

func (b *busyBatcher) finish() (sizes []int) {
	close(b.unblock)
	b.lookups.Wait()
	for len(b.sizes) > 0 {
		sizes = append(sizes, <-b.sizes)
	}
	return sizes
}

func TestBatchesAreBoundedAndKeepHistoriesApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBusyBatcher(t)
		for history, count := range []int{2, maxBatch + 3, 4} {
			for key := range count {
				b.start(t, pg.History(history), key)
			}
		}
		require.ElementsMatch(t, []int{2, maxBatch, 3, 4}, b.finish())
	})
}

func TestBatchesOutliveTheirFirstLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBusyBatcher(t)
		ctx, cancel := context.WithCancel(t.Context())
		b.lookups.Go(func() {
			_, err := b.Get(ctx, 1)
			assert.ErrorIs(t, err, context.Canceled)
		})
		synctest.Wait()
		b.start(t, 0, 2)
		cancel()
		require.Equal(t, []int{2, 1}, b.finish())
	})
}

func TestBatchesPassBlockedReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBusyBatcher(t)
		defer b.finish()
		began := time.Now()
		_, err := b.Get(t.Context(), 1)
		require.NoError(t, err)
		require.Equal(t, maxCollect, time.Since(began))
	})
}
