package waggletest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/client/waggletest"
)

func TestTasksFollowPrioritiesKeysAndTheSimulatedClock(t *testing.T) {
	t.Parallel()
	type note struct{ Text string }
	var ran []string
	app := task.NewApp("shop", task.Config{})
	write := task.Define(app, "write", func(_ context.Context, n note) (task.None, error) {
		if n.Text == "failing" {
			return task.None{}, errors.New("no ink")
		}
		ran = append(ran, n.Text)
		return task.None{}, nil
	})
	tasks := waggletest.NewTasks(t, app)
	submit := func(text string, option task.SendOption) {
		_, err := write.Submit(t.Context(), note{text}, option)
		require.NoError(t, err)
	}

	submit("failing", task.WithKey("k"))
	submit("behind", task.WithKey("k"))
	submit("late", task.WithDelay(time.Hour))
	submit("low", task.WithPriority(task.Low))
	submit("high", task.WithPriority(task.High))
	require.Empty(t, ran)

	tasks.Advance(time.Minute)
	require.Equal(t, []string{"high", "low"}, ran)
	require.Equal(t, client.JobRetryWait, tasks.Jobs("write")[0].State)

	tasks.Drain()
	require.Equal(t, []string{"high", "low", "late", "behind"}, ran)
	require.Equal(t, 20, tasks.Jobs("write")[0].Attempts)
	require.ErrorIs(t, app.Run(t.Context()), client.ErrInvalid)
}

func TestARemoteTaskNeedsAStandIn(t *testing.T) {
	t.Parallel()
	app, standIn := task.NewApp("shop", task.Config{}), task.NewApp("shop", task.Config{})
	waggletest.NewTasks(t, app, standIn)
	job, err := task.Remote[task.None, int](app, "count").Submit(t.Context(), task.None{})
	require.NoError(t, err)

	_, err = job.Result(t.Context())
	require.ErrorContains(t, err, "has no handler in this test")

	task.Define(standIn, "count", func(context.Context, task.None) (int, error) { return 7, nil })
	result, err := job.Result(t.Context())
	require.NoError(t, err)
	require.Equal(t, 7, result)
}
