package task_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client/task"
)

func TestOnlyAJobThatHasPassedThePlaceIsNotPatched(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		var isDeployed atomic.Bool
		order := define(w.app, "order", func(ctx context.Context) (path int, _ error) {
			// The loser of the race is listed last, although it lies before the patch.
			_, err := task.Race(ctx,
				func(ctx context.Context) error { return errorOf(receive(ctx, "before", "before")) },
				func(ctx context.Context) error { return task.Sleep(ctx, "reminder", time.Hour) },
			)
			if err != nil {
				return 0, err
			}

			for range 2 {
				if isDeployed.Load() && must(task.Patched(ctx, "new")) {
					path++
				}
			}
			return path, errorOf(waitForGo(ctx))
		}, task.Retries(0))

		passed, ahead := submit(t, order), submit(t, order)
		require.NoError(t, passed.Send(t.Context(), "before", nil))
		w.start()
		w.awaitWait(passed, "go")
		w.awaitSuspension(ahead)

		isDeployed.Store(true)
		require.NoError(t, ahead.Send(t.Context(), "before", nil))
		w.awaitWait(ahead, "go")
		must(w.app.Signal(t.Context(), "go", nil))

		require.Equal(t, []int{0, 2}, []int{resultOf(t, passed), resultOf(t, ahead)})
		require.Contains(t, describeSteps(t, w.app, passed), "new=completed")
	})
}
