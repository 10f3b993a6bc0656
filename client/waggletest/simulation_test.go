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
	"waggle/client/worker"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func within(t *testing.T, timeout time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(cancel)
	return ctx
}

func poll(context.Context, task.None) (task.None, error) {
	return task.None{}, worker.Snooze(time.Minute)
}

func TestAWaitEndsAfterItsTimeoutInSimulatedTime(t *testing.T) {
	t.Parallel()
	app := task.NewApp("shop", task.Config{})
	poller := task.Define(app, "poll", poll)
	late := task.Define(app, "late", func(context.Context, task.None) (int, error) { return 7, nil })
	tasks := waggletest.NewTasks(t, app)
	endless := must(poller.Submit(t.Context(), task.None{}))
	job := must(late.Submit(t.Context(), task.None{}, task.WithDelay(time.Hour)))

	_, err := endless.Result(within(t, 330*time.Second))
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.ErrorContains(t, err, "simulated time")
	require.Equal(t, 6, tasks.Jobs("poll")[0].Attempts)

	tasks.Advance(45 * time.Second)
	require.Equal(t, 7, tasks.Jobs("poll")[0].Attempts, "the wait has moved the clock to its timeout")

	_, err = must(task.NewFlow(app, poller.Job(task.None{})).Submit(t.Context())).Result(within(t, 150*time.Second))
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.Equal(t, 3, tasks.Jobs("poll")[1].Attempts)

	require.Equal(t, 7, must(job.Result(within(t, time.Hour))))
}

func TestAHandlersWaitEndsInSimulatedTime(t *testing.T) {
	t.Parallel()
	app := task.NewApp("shop", task.Config{})
	poller := task.Define(app, "poll", poll)
	waiter := task.Define(app, "wait", func(ctx context.Context, none task.None) (task.None, error) {
		return must(poller.Submit(ctx, none)).Result(ctx)
	}, task.Retries(0), task.Timeout(time.Hour))
	waggletest.NewTasks(t, app)

	_, err := must(waiter.Submit(t.Context(), task.None{})).Result(t.Context())
	require.ErrorContains(t, err, "simulated time")
}

func TestAStubRunsATaskOfAnotherApp(t *testing.T) {
	t.Parallel()
	type photo struct{ Name string }
	resize := task.Remote[photo, string](task.NewApp("images", task.Config{}), "resize")
	app := task.NewApp("shop", task.Config{})
	publish := task.Define(app, "publish", func(ctx context.Context, p photo) (string, error) {
		return must(resize.Submit(ctx, p)).Result(ctx)
	}, task.Retries(0))
	tasks := waggletest.NewTasks(t, app)
	published := func() (string, error) {
		return must(publish.Submit(t.Context(), photo{"a"}, task.WithTag("album", 7))).Result(t.Context())
	}

	waggletest.Stub(tasks, resize, func(_ context.Context, p photo) (string, error) { return "small " + p.Name, nil })
	require.Equal(t, "small a", must(published()))
	require.Equal(t, map[string]string{"album": "7"}, tasks.Jobs("resize")[0].Tags)

	failing := func(context.Context, photo) (string, error) { return "", errors.New("no disk") }
	waggletest.Stub(tasks, resize, failing, task.Retries(1))
	_, err := published()
	require.ErrorContains(t, err, "no disk")
	require.Equal(t, 2, tasks.Jobs("resize")[1].Attempts)

	retrying := must(resize.Submit(t.Context(), photo{"b"}))
	tasks.Advance(0)
	waggletest.Stub(tasks, resize, func(context.Context, photo) (string, error) { return "repaired", nil })
	require.Equal(t, "repaired", must(retrying.Result(t.Context())))
}

func TestAHandlerGuardsItsEffectWithTheKeyValueStore(t *testing.T) {
	t.Parallel()
	charges := 0
	app := task.NewApp("shop", task.Config{})
	charge := task.Define(app, "charge", func(ctx context.Context, _ task.None) (task.None, error) {
		guard := client.KVPut("charged", task.Current(ctx).IdempotencyKey, nil).IfAbsent().WithTTL(time.Hour)
		if !must(must(app.Client()).KV(ctx, guard))[0].Applied {
			return task.None{}, nil
		}
		charges++
		return task.None{}, errors.New("the response was lost")
	})
	tasks := waggletest.NewTasks(t, app)

	must(charge.Submit(t.Context(), task.None{}))
	must(charge.Submit(t.Context(), task.None{}))
	tasks.Drain()
	require.Equal(t, 2, charges)
	namespaces := must(tasks.Client().Admin().KVNamespaces(t.Context()))
	require.Equal(t, []client.KVNamespace{{Namespace: "charged", Keys: 2}}, namespaces)

	tasks.Advance(time.Hour)
	require.Empty(t, must(tasks.Client().Admin().KVNamespaces(t.Context())))
}
