package step

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

func TestLanesBoundTheirItemsAndTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		var turns, handled atomic.Int64
		handle := func(_ context.Context, _ int, items map[string]bool) (map[string]bool, error) {
			turns.Add(1)
			<-release
			require.LessOrEqual(t, len(items), 1000)
			handled.Add(int64(len(items)))
			return nil, errors.New("the items are dropped")
		}
		l := newLanes("test", zap.NewNop(), 1000, handle)
		for i := range maxHints + 1 {
			l.add(i%10, fmt.Sprint(i), true)
			l.add(0, "0", true)
		}

		go l.run(t.Context())
		synctest.Wait()
		require.EqualValues(t, maxRunningLanes, turns.Load())

		close(release)
		time.Sleep(time.Hour)
		require.EqualValues(t, maxHints, handled.Load())
		require.Empty(t, l.items)
		require.Zero(t, l.count)
	})
}

func TestTurnsFollowAtOnceUntilTheLaneIsBusy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const busyTurns = 100
		start, turns := time.Now(), make(chan time.Duration)
		l := newLanes("test", zap.NewNop(), 1, func(context.Context, int, map[string]bool) (map[string]bool, error) {
			turns <- time.Since(start)
			return nil, nil
		})
		// The pause follows a turn, so one more than the quick ones begins at once.
		for i := range quickTurns + 1 + busyTurns {
			l.add(0, fmt.Sprint(i), true)
		}
		go l.run(t.Context())

		var began []time.Duration
		for range quickTurns + 1 + busyTurns {
			began = append(began, <-turns)
		}
		require.Zero(t, began[quickTurns])
		require.Equal(t, turnPause, began[quickTurns+1])
		require.Equal(t, busyTurns/2*turnPause, began[len(began)-1], "each pause earns one quick turn")
	})
}
