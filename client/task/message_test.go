package task_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/client/waggletest"
	"waggle/internal/testkit"
)

const watchWaits = "POST /api/v1/tasks/waits"

func receive(ctx context.Context, name string, topics ...string) (int, error) {
	message, err := task.Receive[int](ctx, name, time.Hour, topics...)
	return message.Value, err
}

func TestMessagesReachOneJobOnceAndInOrder(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		digits := define(w.app, "digits", func(ctx context.Context) (number int, _ error) {
			for i := 0; ; i++ {
				message, err := task.Receive[int](ctx, fmt.Sprint(i), time.Hour, "digit", "end")
				if err != nil || message.Topic == "end" {
					return number, err
				}
				number = 10*number + message.Value
			}
		})
		job, other := submit(t, digits, task.WithUnique("a")), submit(t, digits)
		found := must(digits.Find(t.Context(), "a"))
		require.NoError(t, found.Send(t.Context(), "digit", 1, task.MessageID("one")))
		require.NoError(t, found.Send(t.Context(), "unheard", 9))
		require.NoError(t, found.Send(t.Context(), "digit", 2))
		require.NoError(t, other.Send(t.Context(), "end", nil))
		w.start()

		w.awaitSuspension(job)
		require.NoError(t, job.Send(t.Context(), "digit", 1, task.MessageID("one")))
		require.NoError(t, job.Send(t.Context(), "digit", 3))
		require.NoError(t, job.Send(t.Context(), "end", nil))

		require.Equal(t, []int{123, 0}, []int{resultOf(t, job), resultOf(t, other)})
		require.ErrorIs(t, job.Send(t.Context(), "digit", 4), client.ErrConflict)
		require.ErrorIs(t, job.Send(t.Context(), "", 4), client.ErrInvalid)
		require.ErrorIs(t, errorOf(digits.Find(t.Context(), "a")), client.ErrNotFound)
	})
}

func TestAReceiveThatTimesOutOrDoesNotFitDeadLettersTheJob(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		brief := define(w.app, "brief", func(ctx context.Context) (int, error) {
			deadline := must(task.Now(ctx, "now")).Add(30 * time.Millisecond)
			_, err := task.ReceiveUntil[int](ctx, "a", deadline, "a")
			return 0, fmt.Errorf("%t: %w", errors.Is(err, task.ErrSignalTimeout), err)
		})
		silent, unfit := submit(t, brief), submit(t, brief)
		require.NoError(t, unfit.Send(t.Context(), "a", "text"))
		w.start()

		require.Contains(t, failureOf(t, silent).Cause, "true: receive \"a\": no message was sent before the timeout\n")
		require.Contains(t, failureOf(t, unfit).Cause, "does not fit its Go type")
		require.Equal(t, []int{1, 1}, []int{attemptsOf(t, silent), attemptsOf(t, unfit)})
	})
}

func TestNowAndDeadlinesFollowTheSimulatedClock(t *testing.T) {
	t.Parallel()
	job := submit(t, withHarness(t, newApp("shop", nil), func(ctx context.Context) (int, error) {
		opened := must(task.Now(ctx, "opened"))
		_ = task.Sleep(ctx, "nap", 10*time.Hour)
		_, _ = task.ReceiveUntil[int](ctx, "a", opened.Add(24*time.Hour), "a")
		closed, err := task.Now(ctx, "closed")
		return int(closed.Sub(opened) / time.Minute), err
	}))

	require.Equal(t, 24*60, must(job.Result(t.Context())))
}

func TestAJobHoldsAThousandUnreadMessages(t *testing.T) {
	t.Parallel()
	app := newApp("shop", nil)
	waggletest.NewTasks(t, app)
	job := submit(t, define(app, "deaf", waitForGo))

	for range 1000 {
		require.NoError(t, job.Send(t.Context(), "a", nil))
	}
	require.ErrorContains(t, job.Send(t.Context(), "a", nil), "mailbox_full")
}

func TestAJobWaitsAgainForASignalWhoseWrongValueIsForgotten(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		must(w.app.Signal(t.Context(), "go", 1))
		require.True(t, must(w.app.ForgetSignal(t.Context(), "go")))
		require.False(t, must(w.app.ForgetSignal(t.Context(), "go")))

		job := submit(t, define(w.app, "patient", func(ctx context.Context) (int, error) {
			if _, err := task.WaitFor[int](ctx, "go", 0); !errors.Is(err, task.ErrSignalTimeout) {
				return -1, err
			}
			return task.WaitFor[int](ctx, "go", time.Hour, task.WaitName("again"))
		}))
		w.start()
		w.awaitSuspension(job)

		require.True(t, must(w.app.Signal(t.Context(), "go", 2)))
		require.Equal(t, 2, resultOf(t, job))
	})
}

func TestValuesOfMegabytesPassThroughMessagesStepsAndResults(t *testing.T) {
	t.Parallel()
	large := strings.Repeat("x", 3<<20)
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		job := must(task.Define(w.app, "echo", func(ctx context.Context, _ task.None) (string, error) {
			message := must(task.Receive[string](ctx, "a", time.Hour, "a"))
			return must(task.Step(ctx, "b", returning(message.Value))), nap(ctx)
		}).Submit(t.Context(), task.None{}))
		require.NoError(t, job.Send(t.Context(), "a", large))
		require.ErrorIs(t, job.Send(t.Context(), "a", large+large), client.ErrTooLarge)
		w.start()

		require.Len(t, resultOf(t, job), len(large))
		require.True(t, must(job.Status(t.Context())).ResultOmitted)
	})
}

// slowToReplay returns a proxy whose reads make a run worth the longest lingering. It calls onWatch at each look.
func slowToReplay(onWatch func(n int)) *stepProxy {
	return &stepProxy{replace: func(route string, n int) (int, string) {
		switch route {
		case readSteps:
			testkit.Pace(50 * time.Millisecond)
		case watchWaits:
			onWatch(n)
		}
		return 0, ""
	}}
}

func TestARunThatIsSlowToReplayLingersForMessages(t *testing.T) {
	t.Parallel()
	var job *task.Handle[int]
	var sent atomic.Int32
	proxy := slowToReplay(func(int) {
		if sent.Add(1) <= 3 {
			must(0, job.Send(t.Context(), "a", 1))
		}
	})
	app := appBehind(proxy)
	job = submit(t, define(app, "count", func(ctx context.Context) (int, error) {
		for i := 0; ; i++ {
			if _, err := receive(ctx, fmt.Sprint(i), "a"); err != nil {
				return 0, err
			}
		}
	}))
	work(t, app)

	awaitSuspension(t, job)
	require.Equal(t, []string{"0=completed", "1=completed", "2=completed", "3=waiting"}, describeSteps(t, app, job))
	require.Equal(t, []int{1, 1}, []int{proxy.count(readSteps), proxy.count(suspendJob)})
}

func TestARunDoesNotLingerIntoItsTimeoutOrPastAStop(t *testing.T) {
	t.Parallel()
	t.Run("a timeout", func(t *testing.T) {
		app := appBehind(slowToReplay(func(int) {}))
		job := submit(t, define(app, "wait", func(ctx context.Context) (int, error) {
			return receive(ctx, "a", "a")
		}, task.Timeout(time.Second), task.Retries(0)))
		work(t, app)

		awaitSuspension(t, job)
	})

	t.Run("a stop", func(t *testing.T) {
		proxy := slowToReplay(func(int) {})
		app := appBehind(proxy)
		ctx, stop := context.WithTimeout(t.Context(), testkit.Timeout)
		defer stop()
		job := submit(t, define(app, "wait", func(ctx context.Context) (int, error) {
			stop()
			return receive(ctx, "a", "a")
		}))

		require.NoError(t, app.Run(ctx))
		require.Equal(t, client.JobSuspended, must(job.Status(t.Context())).State)
		require.Zero(t, proxy.count(watchWaits))
	})
}
