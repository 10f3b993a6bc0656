package task_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"

	"waggle/client"
	"waggle/client/task"
	"waggle/client/waggletest"
	"waggle/client/worker"
)

func TestHandlesGiveResultsAndCancel(t *testing.T) {
	t.Parallel()
	inBoth(t, task.Config{}, func(t *testing.T, app *task.App, start func()) {
		doubler := task.Define(app, "double", double)
		plain := must(doubler.Submit(t.Context(), number{1}, task.WithKey("k")))
		soon := must(doubler.Submit(t.Context(), number{2}, task.WithDelay(time.Millisecond)))
		late := must(doubler.Submit(t.Context(), number{3}, task.WithDelay(time.Hour)))
		start()

		require.Equal(t, 2, resultOf(t, must(doubler.Restore(plain.String()))))
		require.Equal(t, 4, resultOf(t, soon))
		require.Equal(t, client.JobDelayed, must(late.Status(t.Context())).State)
		require.Equal(t, client.JobCancelled, must(late.Cancel(t.Context())))
		require.Equal(t, client.JobCancelled, failureOf(t, late).State)

		_, err := task.Remote[number, int](newApp("other", broker.Client()), "double").Restore(plain.String())
		require.ErrorIs(t, err, client.ErrInvalid)
	})
}

func TestUniqueAndDebouncedJobsRunOnce(t *testing.T) {
	t.Parallel()
	inBoth(t, task.Config{}, func(t *testing.T, app *task.App, start func()) {
		doubler := task.Define(app, "double", double)
		submit := func(n int, options ...task.SendOption) *task.Handle[int] {
			return must(doubler.Submit(t.Context(), number{n}, options...))
		}

		require.False(t, submit(1, task.WithUnique("a")).Duplicate)
		second := submit(2, task.WithUnique("a"), task.WithPriority(task.High))
		require.True(t, second.Duplicate)
		debounced := submit(3, task.WithUnique("b"), task.WithDebounce(time.Hour))
		require.True(t, submit(4, task.WithUnique("b"), task.WithDebounce(time.Millisecond)).Duplicate)
		start()

		require.Equal(t, 2, resultOf(t, second))
		require.Equal(t, 8, resultOf(t, debounced))
		require.False(t, submit(5, task.WithUnique("a")).Duplicate)
	})
}

func TestFailuresFollowTheTasksRules(t *testing.T) {
	t.Parallel()
	_, typed := strconv.Atoi("x")
	returning := func(result any, err error) func(context.Context, task.None) (any, error) {
		return func(context.Context, task.None) (any, error) { return result, err }
	}
	panicking := func(context.Context, task.None) (any, error) { panic("boom") }
	hanging := func(ctx context.Context, _ task.None) (any, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	snoozing := func(ctx context.Context, _ task.None) (any, error) {
		if task.Current(ctx).Attempt == 1 {
			return nil, worker.Snooze(0)
		}
		return nil, worker.RetryAfter(0, errors.New("busy"))
	}

	const frame = `\n.*TestFailuresFollow.*\n\t.*task_test.go:\d+`
	rows := []struct {
		handler  func(context.Context, task.None) (any, error)
		option   task.Option
		attempts int
		cause    string
	}{
		{returning(nil, errors.New("no")), task.Retries(21), 22, `^error: no` + frame}, // above the queue's 19
		{returning(nil, fmt.Errorf("parse: %w", typed)), task.Retries(0), 1, `^strconv.NumError: parse: `},
		{returning(nil, worker.DeadLetter(typed)), atOnce, 1, `^strconv.NumError: `},
		{returning(make(chan int), nil), atOnce, 1, `encode the result`},
		{returning(strings.Repeat("x", 4<<20), nil), atOnce, 1, `the limit is 4194304`},
		{panicking, atOnce, 2, `^panic: boom` + frame},
		{hanging, task.Timeout(time.Millisecond), 2, `^timeout: handler timeout exceeded`},
		{snoozing, atOnce, 3, `^error: busy`},
	}

	inBoth(t, task.Config{}, func(t *testing.T, app *task.App, start func()) {
		var jobs []*task.Handle[any]
		for i, row := range rows {
			failing := task.Define(app, strconv.Itoa(i), row.handler, atOnce, task.Retries(1), row.option)
			jobs = append(jobs, must(failing.Submit(t.Context(), task.None{})))
		}
		start()

		for i, row := range rows {
			failure := failureOf(t, jobs[i])
			require.Equal(t, client.JobDeadLettered, failure.State)
			require.Regexp(t, row.cause, failure.Cause)
			require.Len(t, must(jobs[i].Status(t.Context())).Attempts, row.attempts, row.cause)
		}
	})
}

func TestACancellationEndsTheHandlersContext(t *testing.T) {
	t.Parallel()
	inBoth(t, task.Config{}, func(t *testing.T, app *task.App, start func()) {
		var job *task.Handle[int]
		quitter := task.Define(app, "quit", func(ctx context.Context, _ task.None) (int, error) {
			must(job.Cancel(t.Context()))
			err := task.Current(ctx).Progress("stopping")
			<-ctx.Done()
			return 0, errors.Join(err, context.Cause(ctx))
		})
		job = must(quitter.Submit(t.Context(), task.None{}))
		start()

		require.Equal(t, client.JobCancelled, failureOf(t, job).State)
	})
}

func TestInvalidJobsAndDefinitionsAreRefused(t *testing.T) {
	t.Parallel()
	app := newApp("shop", nil)
	tasks := waggletest.NewTasks(t, app)
	anything := task.Remote[any, int](app, "anything")

	for _, args := range []any{nil, 1, []int{1}, number{-1}, map[string]any{"c": make(chan int)}} {
		_, err := anything.Submit(t.Context(), args)
		require.ErrorIs(t, err, client.ErrInvalid)
	}
	for _, option := range []task.SendOption{
		task.WithPriority("urgent"), task.WithDelay(-1), task.WithUnique(""), task.WithUnique("\xff"),
		task.WithDebounce(time.Second),
	} {
		_, err := anything.Submit(t.Context(), number{}, option)
		require.ErrorIs(t, err, client.ErrInvalid)
	}
	for _, stage := range []task.Jobs[int]{
		{anything.Job(number{}, task.WithDelay(time.Second))},
		{anything.Job(number{}, task.WithUnique("a"))},
		{anything.Job(number{-1})},
		make(task.Jobs[int], 1),
	} {
		_, err := task.Then(task.NewFlow(app, anything.Job(number{})), stage).Submit(t.Context())
		require.ErrorIs(t, err, client.ErrInvalid)
	}
	require.Empty(t, tasks.Jobs(""))

	for _, option := range []task.Option{task.Retries(-1), task.Timeout(0), task.Timezone("UTC")} {
		require.Panics(t, func() { task.Define(app, "double", double, option) })
	}
	require.Panics(t, func() { task.Define(app, "anything", double) })
	require.Panics(t, func() { newApp("two words", nil) })
}

// stamping adds its mark to a header, and tries to set the reserved ones.
func stamping(mark string) task.SendMiddleware {
	return func(ctx context.Context, job *task.Outgoing, next func(context.Context) error) error {
		job.Headers["marks"] += mark
		job.Headers["waggle-flow"] = "copied/1/1"
		job.Headers["waggle-task"] = "copied"
		return next(ctx)
	}
}

// This test is not parallel, because it sets the global tracer provider.
func TestMiddlewareAndTracesReachEveryKindOfJob(t *testing.T) {
	spans := tracetest.NewSpanRecorder()
	otel.SetTracerProvider(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans)))
	t.Cleanup(func() { otel.SetTracerProvider(noop.NewTracerProvider()) })

	type marksKey struct{}
	reading := func(ctx context.Context, job *task.Delivery, next func(context.Context) error) error {
		return next(context.WithValue(ctx, marksKey{}, job.Headers["marks"]))
	}
	config := task.Config{
		SendMiddleware:    []task.SendMiddleware{stamping("a"), stamping("b")},
		HandlerMiddleware: []task.HandlerMiddleware{reading},
	}

	inBoth(t, config, func(t *testing.T, app *task.App, start func()) {
		spans.Reset()
		echo := task.Define(app, "echo", func(ctx context.Context, _ number) (string, error) {
			_, err := task.Previous[int](ctx)
			return fmt.Sprint(ctx.Value(marksKey{}), trace.SpanContextFromContext(ctx).TraceID()), err
		})
		start()

		ctx, sender := otel.Tracer("test").Start(t.Context(), "request")
		defer sender.End()
		want := "ab" + sender.SpanContext().TraceID().String()
		require.Equal(t, "0"+want, resultOf(t, must(echo.Submit(ctx, number{}, task.WithHeader("marks", "0")))))
		require.Equal(t, want, resultOf(t, must(echo.Submit(ctx, number{}, task.WithUnique("a")))))
		require.Equal(t, want, resultOf(t, must(task.NewFlow(app, echo.Job(number{})).Submit(ctx))))

		require.Len(t, spans.Ended(), 3)
		for _, span := range spans.Ended() {
			require.Equal(t, "process echo", span.Name())
			require.Equal(t, trace.SpanKindConsumer, span.SpanKind())
			require.Equal(t, sender.SpanContext().SpanID(), span.Parent().SpanID())
		}
	})
}
