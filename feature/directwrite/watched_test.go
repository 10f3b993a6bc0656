package directwrite

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/objectstore"
)

func TestOnlyARequestWithoutProgressIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &watchedStore{timing: &defaultTiming, running: map[int64]*time.Timer{}}
		start := func(seconds int, reports bool) <-chan error {
			result := make(chan error, 1)
			request := func(ctx context.Context) error {
				for range seconds {
					<-time.After(time.Second - time.Millisecond)
					if reports {
						objectstore.ProgressOf(ctx)()
					}
				}
				return nil
			}
			go func() { result <- s.watch(t.Context(), request) }()
			synctest.Wait()
			return result
		}

		hung, quick, queued, slow := start(3, false), start(2, false), start(3, false), start(9, true)
		require.ErrorIs(t, <-hung, errStalled)
		require.NoError(t, <-quick)
		require.NoError(t, <-queued)
		require.NoError(t, <-slow)
		require.Empty(t, s.running)
	})
}
