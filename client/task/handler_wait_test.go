package task_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client/task"
)

func TestHandlersThatWaitForJobsLendTheirSlots(t *testing.T) {
	t.Parallel()
	app := task.NewApp(uuid.NewString(), task.Config{Client: broker.Client(), Concurrency: 1, Logger: silent})
	var active, overlaps atomic.Int32
	occupy := func(ctx context.Context) {
		if active.Add(1) > 1 {
			overlaps.Add(1)
		}
		must(task.Step(ctx, uuid.NewString(), returning(1))) // takes a request's time
		active.Add(-1)
	}

	var countdown *task.Task[number, int]
	countdown = task.Define(app, "countdown", func(ctx context.Context, args number) (int, error) {
		defer occupy(ctx)
		if args.N == 0 {
			return 0, nil
		}

		var child awaitable[int]
		if args.N%2 == 0 {
			child = must(countdown.Submit(ctx, number{args.N - 1}))
		} else {
			child = must(task.NewFlow(app, countdown.Job(number{args.N - 1})).Submit(ctx))
		}
		n, err := child.Result(ctx)
		return n + 1, err
	}, task.Retries(0), task.Timeout(15*time.Second))
	flow := must(task.NewFlow(app, countdown.Jobs([]number{{2}, {2}, {2}, {2}})).Submit(t.Context()))
	work(t, app)

	require.Equal(t, []int{2, 2, 2, 2}, resultOf(t, flow))
	require.Zero(t, overlaps.Load())
}

func TestAWaitForAJobThatCannotStartBeforeTheHandlerEndsFails(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		child := task.Define(w.app, "double", double)
		options := []task.Option{task.Retries(0), task.Timeout(5 * time.Second)}
		byJob := define(w.app, "job", func(ctx context.Context) (int, error) {
			return must(child.Submit(ctx, number{1}, task.WithKey("a"))).Result(ctx)
		}, options...)
		byFlow := define(w.app, "flow", func(ctx context.Context) (int, error) {
			return must(task.NewFlow(w.app, child.Job(number{1}, task.WithKey("b"))).Submit(ctx)).Result(ctx)
		}, options...)
		var unique, limited *task.Task[task.None, int]
		unique = define(w.app, "unique", func(ctx context.Context) (int, error) {
			return must(unique.Submit(ctx, task.None{}, task.WithUnique("u"))).Result(ctx)
		}, options...)
		limited = define(w.app, "limited", func(ctx context.Context) (int, error) {
			if task.Current(ctx).Key == "" {
				return 0, nil
			}
			return must(limited.Submit(ctx, task.None{})).Result(ctx)
		}, append(options, task.Limited(task.Limit{Concurrency: 1}))...)
		api := task.Limited(w.app.Limit("api", task.Limit{Concurrency: 1}))
		sibling := task.Define(w.app, "sibling", double, api)
		shared := define(w.app, "shared", func(ctx context.Context) (int, error) {
			return must(sibling.Submit(ctx, number{1}, task.WithPriority(task.High))).Result(ctx)
		}, append(options, api)...)
		otherKey := define(w.app, "other", func(ctx context.Context) (int, error) {
			return must(child.Submit(ctx, number{1}, task.WithKey("d"))).Result(ctx)
		})

		jobs := map[*task.Handle[int]]string{
			submit(t, byJob, task.WithKey("a")):     "the handler's own key",
			submit(t, byFlow, task.WithKey("b")):    "the handler's own key",
			submit(t, unique, task.WithUnique("u")): "the handler's own job",
			submit(t, limited, task.WithKey("e")):   "the task's limit",
			submit(t, shared):                       `the task's limit "api"`,
		}
		w.start()

		for job, cause := range jobs {
			require.Contains(t, failureOf(t, job).Cause, cause)
		}
		require.Equal(t, 2, resultOf(t, submit(t, otherKey, task.WithKey("c"))))
	})
}

func TestWaitAndStatusReturnTheSteps(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		job := submit(t, define(w.app, "step", func(ctx context.Context) (int, error) {
			return task.Step(ctx, "a", returning(1))
		}))
		w.start()

		steps := must(job.Wait(t.Context())).Steps
		require.Len(t, steps, 1)
		require.Equal(t, steps, must(job.Status(t.Context())).Steps)
	})
}
