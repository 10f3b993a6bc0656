package task_test

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/internal/testkit"
)

type page struct {
	Customer string `json:"customer"`
}

func readPage(_ context.Context, p page) (string, error) { return p.Customer, nil }

// onceADay lets one job of each customer start during a test.
var onceADay = task.Limit{Rate: 1, Per: 24 * time.Hour, By: "customer"}

func requirePanic(t *testing.T, cause string, call func()) {
	t.Helper()
	defer func() { require.Contains(t, fmt.Sprint(recover()), cause) }()
	call()
}

// requireHeld submits a job of a customer with room behind the others. Once that has run, they could have too.
func requireHeld(t *testing.T, read *task.Task[page, string], held ...*task.Handle[string]) {
	t.Helper()
	resultOf(t, must(read.Submit(t.Context(), page{uuid.NewString()})))
	for _, job := range held {
		state := must(job.Status(t.Context())).State
		require.Contains(t, []client.JobState{client.JobReady, client.JobUnread}, state)
	}
}

func TestAnInvalidLimitPanicsWithItsField(t *testing.T) {
	t.Parallel()
	for cause, limit := range map[string]task.Limit{
		"concurrency or rate must be set":    {By: "n"},
		"concurrency must be from":           {Concurrency: -1},
		"rate must be from":                  {Rate: math.NaN()},
		"per must be from":                   {Rate: 1, Per: 60},
		"burst must be from":                 {Rate: 1, Burst: -1},
		"rate must be set with per or burst": {Concurrency: 1, Per: time.Minute},
	} {
		app := newApp("shop", nil)
		requirePanic(t, cause, func() { task.Remote[*number, int](app, "double", task.Limited(limit)) })
		requirePanic(t, cause, func() { app.Limit("api", limit) })
	}
}

func TestLimitsThatDoNotFitTheirTaskOrAppPanic(t *testing.T) {
	t.Parallel()
	one := task.Limit{Concurrency: 1}
	define := func(app *task.App, name string, limits ...task.Budget) {
		task.Define(app, name, double, task.Limited(limits...))
	}

	for _, c := range []struct {
		cause   string
		declare func(*task.App)
	}{
		{`limit "a" is by "N", which is not an argument; use one of the JSON names ["n"]`, func(app *task.App) {
			define(app, "a", task.Limit{Rate: 1, By: "N"})
		}},
		{`task "a": limit "api" is by "customer"`, func(app *task.App) {
			define(app, "a", one, app.Limit("api", onceADay))
		}},
		{"at most 4 limits", func(app *task.App) {
			task.Define(app, "a", double, task.Limited(one, one, one), task.Limited(one, one))
		}},
		{"name api is repeated", func(app *task.App) {
			define(app, "a", app.Limit("api", one), app.Limit("api", one))
		}},
		{`limit "api" with other settings`, func(app *task.App) {
			app.Limit("api", one)
			app.Limit("api", task.Limit{Concurrency: 2})
		}},
		{`limit "api" with other settings`, func(app *task.App) {
			app.Limit("api", one)
			define(app, "a", newApp("shop", nil).Limit("api", task.Limit{Concurrency: 2}))
		}},
		{`belongs to app "other"`, func(app *task.App) { define(app, "a", newApp("other", nil).Limit("api", one)) }},
		{`own limit of task "a"`, func(app *task.App) { define(app, "a", one, app.Limit("a", one)) }},
		{`own limit of task "a"`, func(app *task.App) {
			define(app, "a", one)
			app.Limit("a", one)
		}},
		{`own limit of task "a"`, func(app *task.App) {
			app.Limit("a", one)
			define(app, "a", one)
		}},
		{"the name must", func(app *task.App) { app.Limit("", one) }},
		{"a limit is nil", func(app *task.App) { define(app, "a", nil) }},
		{"a limit is nil", func(app *task.App) { define(app, "a", (*task.NamedLimit)(nil)) }},
	} {
		requirePanic(t, c.cause, func() { c.declare(newApp("shop", nil)) })
	}

	app := newApp("shop", nil)
	require.NotPanics(t, func() {
		define(app, "a", app.Limit("a", task.Limit{Rate: 1}), app.Limit("b", one))
		define(app, "b", app.Limit("a", task.Limit{Rate: 1, Per: time.Second}))
	})
}

func TestTwoTasksShareARateByCustomer(t *testing.T) {
	t.Parallel()
	inBoth(t, task.Config{}, func(t *testing.T, app *task.App, start func()) {
		ocr := app.Limit("ocr", onceADay)
		read := task.Define(app, "read", readPage, task.Limited(ocr))
		table := task.Define(app, "table", readPage, task.Limited(ocr, task.Limit{Concurrency: 5}))
		start()

		resultOf(t, must(read.Submit(t.Context(), page{"acme"})))
		held := must(table.Submit(t.Context(), page{"acme"}))
		requireHeld(t, table, held)

		require.NoError(t, ocr.For("acme").Set(t.Context(), task.Override{Rate: 1_000_000}))
		require.Equal(t, "acme", resultOf(t, held))
	})
}

func TestAJobThatOmitsTheArgumentHasItsZeroValue(t *testing.T) {
	t.Parallel()
	inBoth(t, task.Config{}, func(t *testing.T, app *task.App, start func()) {
		type sparse struct {
			Customer string `json:"customer,omitempty"`
		}
		ocr := app.Limit("ocr", onceADay)
		read := task.Define(app, "read", readPage, task.Limited(ocr))
		nothing := func(context.Context, sparse) (int, error) { return 0, nil }
		omit := task.Define(app, "omit", nothing, task.Limited(ocr))
		start()

		resultOf(t, must(omit.Submit(t.Context(), sparse{})))
		requireHeld(t, read, must(read.Submit(t.Context(), page{""})))
	})
}

func TestAHandlerHoldsItsCustomerUntilTheReset(t *testing.T) {
	t.Parallel()
	inBoth(t, task.Config{}, func(t *testing.T, app *task.App, start func()) {
		ctx := t.Context()
		handle := app.LimitHandle("read")
		read := task.Define(app, "read", readPage, task.Limited(task.Limit{Concurrency: 5, By: "customer"}))
		hold := task.Define(app, "hold", func(ctx context.Context, p page) (time.Time, error) {
			return handle.For(p.Customer).Hold(ctx, time.Hour)
		})
		start()

		until := resultOf(t, must(hold.Submit(ctx, page{"7"})))
		require.WithinDuration(t, time.Now().Add(time.Hour), until, testkit.Timeout)
		require.WithinDuration(t, until, must(handle.For(7).Hold(ctx, time.Second)), 0)
		held := must(read.Submit(ctx, page{"7"}))
		requireHeld(t, read, held)

		require.False(t, must(handle.Reset(ctx)))
		require.True(t, must(handle.For(7).Reset(ctx)))
		resultOf(t, held)
		require.False(t, must(handle.For(7).Reset(ctx)))
	})
}

func TestBadChangesOfALimitAreRefused(t *testing.T) {
	t.Parallel()
	inBoth(t, task.Config{}, func(t *testing.T, app *task.App, start func()) {
		ctx := t.Context()
		api := app.Limit("api", task.Limit{Concurrency: 1})
		read := task.Define(app, "read", readPage, task.Limited(api))
		start()
		resultOf(t, must(read.Submit(ctx, page{})))

		require.ErrorIs(t, app.LimitHandle("apy").Set(ctx, task.Override{Rate: 1}), client.ErrNotFound)
		for i, err := range []error{
			api.Set(ctx, task.Override{}),
			api.Set(ctx, task.Override{Rate: math.NaN()}),
			api.For("acme").Set(ctx, task.Override{Concurrency: 2}),
			api.For(make(chan int)).Set(ctx, task.Override{Concurrency: 2}),
			errorOf(api.Hold(ctx, -time.Second)),
			errorOf(api.Hold(ctx, 8*24*time.Hour)),
		} {
			require.ErrorIs(t, err, client.ErrInvalid, i)
		}
	})
}

func TestAConcurrencyHoldsOverThePrioritiesOfAnotherProgram(t *testing.T) {
	t.Parallel()
	name := uuid.NewString()
	one := task.Limited(task.Limit{Concurrency: 1})
	sender := newApp(name, broker.Client())
	remote := task.Remote[number, int](sender, "render", one)
	priorities := []task.Priority{task.High, task.Normal, task.Low}
	var jobs []*task.Handle[int]
	for i := range 9 {
		jobs = append(jobs, must(remote.Submit(t.Context(), number{i}, task.WithPriority(priorities[i%3]))))
	}

	var started, ended atomic.Int32
	release := make(chan struct{})
	app := newApp(name, clientWith(t, tokenForApp(name)))
	doubler := task.Define(app, "double", double)
	task.Define(app, "render", func(context.Context, number) (int, error) {
		defer ended.Add(1)
		running := started.Add(1) - ended.Load()
		select {
		case <-release:
		case <-t.Context().Done():
		}
		return int(running), nil
	}, one)
	work(t, app)

	testkit.Eventually(t, "a job runs", func() bool { return started.Load() > 0 })
	for _, priority := range priorities {
		resultOf(t, must(doubler.Submit(t.Context(), number{}, task.WithPriority(priority))))
	}
	close(release)
	for _, job := range jobs {
		require.Equal(t, 1, resultOf(t, job))
	}
	require.EqualValues(t, len(jobs), started.Load())
}
