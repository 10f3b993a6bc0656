package waggletest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client/task"
	"waggle/client/waggletest"
)

type scan struct {
	Customer string `json:"customer"`
}

// limitedApp records the starts of its jobs as "TASK CUSTOMER".
type limitedApp struct {
	*task.App
	t       *testing.T
	tasks   *waggletest.Tasks
	started []string
}

func newLimitedApp(t *testing.T) *limitedApp {
	app := task.NewApp("shop", task.Config{})
	return &limitedApp{App: app, t: t, tasks: waggletest.NewTasks(t, app)}
}

func (a *limitedApp) record(ctx context.Context, s scan) (task.None, error) {
	a.started = append(a.started, task.Current(ctx).Task+" "+s.Customer)
	return task.None{}, nil
}

func (a *limitedApp) define(name string, limits ...task.Budget) *task.Task[scan, task.None] {
	return task.Define(a.App, name, a.record, task.Limited(limits...))
}

func (a *limitedApp) submit(to *task.Task[scan, task.None], jobs int, customer string, options ...task.SendOption) {
	for range jobs {
		_, err := to.Submit(a.t.Context(), scan{customer}, options...)
		require.NoError(a.t, err)
	}
}

// advance returns the starts during that time.
func (a *limitedApp) advance(by time.Duration) []string {
	a.started = nil
	a.tasks.Advance(by)
	return a.started
}

func TestARateAllowsItsBurstAndThenItsCountInEachPeriod(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		limit             task.Limit
		atOnce, perMinute int
	}{
		{task.Limit{Rate: 3}, 3, 180},
		{task.Limit{Rate: 1.5, Burst: 1}, 1, 90},
		{task.Limit{Rate: 7, Per: time.Minute}, 1, 7},
		{task.Limit{Rate: 2, Per: time.Minute, Burst: 5}, 5, 2},
	} {
		app := newLimitedApp(t)
		read := app.define("read", c.limit)
		app.submit(read, 1, "")
		app.advance(time.Hour) // a full bucket saves no more

		app.submit(read, 200, "")
		require.Len(t, app.advance(0), c.atOnce, c.limit)
		require.Len(t, app.advance(time.Minute-time.Millisecond), c.perMinute-1, c.limit)
		require.Len(t, app.advance(time.Millisecond), 1, c.limit)
	}
}

func TestTasksTakeTurnsAfterTheHigherPriority(t *testing.T) {
	t.Parallel()
	app := newLimitedApp(t)
	ocr := app.Limit("ocr", task.Limit{Rate: 1})
	read, table := app.define("read", ocr), app.define("table", ocr)
	app.submit(read, 1, "low", task.WithPriority(task.Low))
	app.submit(read, 2, "normal")
	app.submit(table, 2, "normal")
	app.submit(table, 2, "high", task.WithPriority(task.High))

	require.Equal(t, []string{"table high", "table high"}, app.advance(time.Second))
	want := []string{"read normal", "table normal", "read normal", "table normal", "read low"}
	require.Equal(t, want, app.advance(5*time.Second))
}

func TestAJobTakesFromAllItsLimitsOrNone(t *testing.T) {
	t.Parallel()
	app := newLimitedApp(t)
	ocr := app.Limit("ocr", task.Limit{Rate: 1, Burst: 3})
	hourly := task.Limit{Rate: 1, Per: time.Hour}
	app.submit(app.define("first", ocr, hourly), 5, "a")
	app.submit(app.define("second", ocr, hourly), 5, "a")
	app.submit(app.define("third", ocr), 5, "a")

	require.Equal(t, []string{"first a", "second a", "third a"}, app.advance(0))
}

func TestRetriesCountAgainstARate(t *testing.T) {
	t.Parallel()
	app := newLimitedApp(t)
	fail := func(context.Context, scan) (task.None, error) { return task.None{}, errors.New("down") }
	app.submit(task.Define(app.App, "read", fail, task.Limited(task.Limit{Rate: 1, Per: time.Minute})), 1, "a")

	app.advance(2 * time.Minute)
	require.Equal(t, 3, app.tasks.Jobs("read")[0].Attempts)
}

func TestTheOverrideOfAValueGoesBeforeThatOfAll(t *testing.T) {
	t.Parallel()
	app, ctx := newLimitedApp(t), t.Context()
	ocr := app.Limit("ocr", task.Limit{Rate: 1, Burst: 1, By: "customer"})
	read := app.define("read", ocr)
	app.submit(read, 20, "acme")
	app.submit(read, 20, "other")
	app.advance(0)
	startsInASecond := func() map[string]int {
		counts := map[string]int{}
		for _, start := range app.advance(time.Second) {
			counts[start]++
		}
		return counts
	}

	require.NoError(t, ocr.For("acme").Set(ctx, task.Override{Rate: 4}))
	require.NoError(t, ocr.For("acme").Set(ctx, task.Override{Concurrency: 9}))
	require.NoError(t, ocr.Set(ctx, task.Override{Rate: 2}))
	require.Equal(t, map[string]int{"read acme": 4, "read other": 2}, startsInASecond())

	_, err := ocr.Reset(ctx)
	require.NoError(t, err)
	require.Equal(t, map[string]int{"read acme": 4, "read other": 1}, startsInASecond())
}

func TestAHoldEndsByTheClock(t *testing.T) {
	t.Parallel()
	app := newLimitedApp(t)
	ocr := app.Limit("ocr", task.Limit{Concurrency: 1, By: "customer"})
	read := app.define("read", ocr)
	app.submit(read, 1, "acme")
	app.submit(read, 1, "other")

	_, err := ocr.Hold(t.Context(), time.Minute)
	require.NoError(t, err)
	_, err = ocr.For("acme").Hold(t.Context(), 2*time.Minute)
	require.NoError(t, err)

	require.Empty(t, app.advance(59*time.Second))
	require.Equal(t, []string{"read other"}, app.advance(time.Second))
	require.Equal(t, []string{"read acme"}, app.advance(time.Minute))
}

func TestADebouncedJobHasTheValueOfItsLastArguments(t *testing.T) {
	t.Parallel()
	app := newLimitedApp(t)
	read := app.define("read", task.Limit{Rate: 1, By: "customer"})
	_, err := app.LimitHandle("read").For("held").Hold(t.Context(), time.Hour)
	require.NoError(t, err)

	debounced := []task.SendOption{task.WithUnique("u"), task.WithDebounce(time.Second)}
	app.submit(read, 1, "held", debounced...)
	app.advance(0)
	app.submit(read, 1, "free", debounced...)
	require.Equal(t, []string{"read free"}, app.advance(time.Second))
}

func TestAStubKeepsTheLimitsOfItsTask(t *testing.T) {
	t.Parallel()
	app := newLimitedApp(t)
	remote := task.Remote[scan, task.None](app.App, "read", task.Limited(task.Limit{Rate: 2}))
	waggletest.Stub(app.tasks, remote, app.record)
	app.submit(remote, 9, "a")
	require.Len(t, app.advance(0), 2)

	waggletest.Stub(app.tasks, remote, app.record, task.Limited(task.Limit{Rate: 5}))
	require.Len(t, app.advance(time.Second), 5)
}

func TestAWaitingHandlerKeepsItsPlaceAndASuspendedOneDoesNot(t *testing.T) {
	t.Parallel()
	app := newLimitedApp(t)
	ocr := task.Limited(app.Limit("ocr", task.Limit{Concurrency: 1, By: "customer"}))
	child := task.Define(app.App, "child", app.record, ocr)
	waits := task.Define(app.App, "waits", func(ctx context.Context, s scan) (task.None, error) {
		job, err := child.Submit(ctx, s)
		if err != nil {
			return task.None{}, err
		}
		return job.Result(ctx)
	}, ocr, task.Retries(0))
	suspends := task.Define(app.App, "suspends", func(ctx context.Context, s scan) (task.None, error) {
		return task.Run(ctx, "child", child.Job(s))
	}, ocr)

	app.submit(waits, 1, "a")
	app.submit(suspends, 1, "b")
	require.ElementsMatch(t, []string{"child a", "child b"}, app.advance(0))
	require.Contains(t, app.tasks.Jobs("waits")[0].Error, "all places of a job's limit")
	require.Equal(t, 1, app.tasks.Jobs("suspends")[0].Attempts)
}
