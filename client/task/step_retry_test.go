package task_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/client/waggletest"
	"waggle/client/worker"
)

// failingBefore returns a step's function that fails until its nth call, and then returns the number of calls.
func failingBefore(n int32, calls *atomic.Int32) func(context.Context) (int, error) {
	return func(context.Context) (int, error) {
		call := calls.Add(1)
		if call < n {
			return 0, fmt.Errorf("call %d: %w", call, errDeclined)
		}
		return int(call), nil
	}
}

func TestRepeatsUseNoAttemptAndEachAttemptHasAllOfThem(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		var calls atomic.Int32
		job := submit(t, define(w.app, "pay", func(ctx context.Context) (int, error) {
			return task.Step(ctx, "card", failingBefore(6, &calls), task.StepRetries(2))
		}))
		w.start()

		require.Equal(t, 6, resultOf(t, job))
		attempts := must(job.Status(t.Context())).Attempts
		require.Len(t, attempts, 2)
		require.Contains(t, attempts[0].Error, "call 3: declined")
	})
}

func TestALongPauseSuspendsTheJobAndKeepsTheCount(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		var calls, runs atomic.Int32
		pause := task.Backoff(func(n int) time.Duration { return time.Duration(n-1) * 1100 * time.Millisecond })
		job := submit(t, define(w.app, "pay", func(ctx context.Context) (int, error) {
			runs.Add(1)
			_, err := task.Step(ctx, "card", failingBefore(100, &calls), task.StepRetries(2))
			if !errors.Is(err, errDeclined) {
				return 0, err
			}
			return task.Step(ctx, "invoice", returning(7))
		}, pause, task.Retries(0)))
		w.start()

		require.Equal(t, 7, resultOf(t, job))
		require.Equal(t, []int32{3, 2}, []int32{calls.Load(), runs.Load()})
		require.Equal(t, []string{"card#retry=completed", "card=failed", "invoice=completed"},
			describeSteps(t, w.app, job))
	})
}

func TestThePausesDoubleFromASecond(t *testing.T) {
	t.Parallel()
	app := newApp("shop", nil)
	tasks := waggletest.NewTasks(t, app)
	var calls atomic.Int32
	must(task.Define(app, "pay", func(ctx context.Context, _ task.None) (int, error) {
		return task.Step(ctx, "card", failingBefore(4, &calls), task.StepRetries(3))
	}).Submit(t.Context(), task.None{}))

	tasks.Advance(7*time.Second - time.Millisecond)
	require.EqualValues(t, 3, calls.Load())
	tasks.Advance(time.Millisecond)
	require.Equal(t, client.JobCompleted, tasks.Jobs("pay")[0].State)
}

func TestAnErrorWithAVerdictIsNotRepeated(t *testing.T) {
	t.Parallel()
	verdicts := []error{worker.DeadLetter(errDeclined), worker.RetryAfter(0, errDeclined), worker.Snooze(0)}
	for _, verdict := range verdicts {
		var calls atomic.Int32
		job := submit(t, withHarness(t, newApp("shop", nil), func(ctx context.Context) (int, error) {
			_, _ = task.Step(ctx, "card", failingOnce(&calls, verdict), task.StepRetries(3))
			return int(calls.Load()), nil
		}))
		require.Equal(t, 1, resultOf(t, job))
	}
}
