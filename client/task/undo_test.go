package task_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace/noop"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/client/task"
	"waggle/client/worker"
	"waggle/internal/lib/retry"
	"waggle/internal/testkit"
)

// journal records the undos of a test.
type journal struct {
	mu    sync.Mutex // guards lines
	lines []string
}

func (j *journal) undo(name string) func(context.Context, int) error {
	return func(_ context.Context, result int) error {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.lines = append(j.lines, fmt.Sprint(name, "=", result))
		return nil
	}
}

// step runs a step with that result, whose undo is recorded.
func (j *journal) step(ctx context.Context, name string, result int) error {
	return errorOf(task.Step(ctx, name, returning(result), task.Undo(j.undo(name))))
}

func (j *journal) read() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.lines)
}

func TestTheStepsOfAJobThatFailsForGoodAreUndoneLatestFirst(t *testing.T) {
	t.Parallel()
	for cause, end := range map[string]func(context.Context) error{
		"declined": func(context.Context) error { return errDeclined },
		"given up": func(context.Context) error { return worker.DeadLetter(errors.New("given up")) },
		"panic":    func(context.Context) error { panic("boom") },
		"timeout": func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		},
	} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			stepsInBoth(t, func(t *testing.T, w stepWorld) {
				var undone journal
				var ends atomic.Int32
				job := submit(t, define(w.app, "order", func(ctx context.Context) (int, error) {
					must(task.Step(ctx, "plain", returning(0)))
					if err := errors.Join(undone.step(ctx, "reserve", 1), undone.step(ctx, "charge", 2)); err != nil {
						return 0, err
					}
					ends.Add(1)
					return 0, end(ctx)
				}, task.Retries(0), task.Timeout(2*time.Second)))
				w.start()

				failure := failureOf(t, job)
				require.Equal(t, client.JobDeadLettered, failure.State)
				require.Contains(t, failure.Cause, cause)
				require.Equal(t, []string{"charge=2", "reserve=1"}, undone.read())
				require.EqualValues(t, 1, ends.Load())
				require.Equal(t, []string{"plain=completed", "charge=completed", "reserve=completed"},
					describeSteps(t, w.app, job))
			})
		})
	}
}

func TestUndosThatTogetherOutlastTheTimeoutAllRun(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		const timeout = 2 * time.Second
		var undone journal
		slow := func(ctx context.Context, result int) error {
			if err := retry.Sleep(ctx, timeout*55/100); err != nil {
				return err
			}
			return undone.undo("slow")(ctx, result)
		}
		job := submit(t, define(w.app, "order", func(ctx context.Context) (int, error) {
			for n := range 2 {
				if _, err := task.Step(ctx, fmt.Sprint(n), returning(n), task.Undo(slow)); err != nil {
					return 0, err
				}
			}
			return 0, errDeclined
		}, task.Retries(0), task.Timeout(timeout)))
		w.start()

		_ = failureOf(t, job)
		require.Equal(t, []string{"slow=1", "slow=0"}, undone.read())
	})
}

func TestACancelledJobKeepsItsUniqueValueUntilItIsUndone(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		var order *task.Task[task.None, int]
		var later atomic.Int32
		seen := make(chan string, 1)
		refund := func(ctx context.Context, charge int) error {
			own := must(order.Find(ctx, "u"))
			refused := errors.Is(own.Send(ctx, "a", nil), client.ErrConflict)
			seen <- fmt.Sprintln(charge, must(own.Status(ctx)).Undoing, refused, must(own.Cancel(ctx)), ctx.Err())
			return nil
		}
		order = define(w.app, "order", func(ctx context.Context) (int, error) {
			_, _ = task.Step(ctx, "charge", returning(7), task.Undo(refund))
			_, _ = waitForGo(ctx)
			_, _ = task.Step(ctx, "ship", counting(&later))
			return 1, nil
		})
		job := submit(t, order, task.WithUnique("u"))
		w.start()
		w.awaitSuspension(job)

		require.Equal(t, client.JobCancelling, must(job.Cancel(t.Context())))
		require.Equal(t, client.JobCancelled, failureOf(t, job).State)
		require.Equal(t, "7 true true cancelling <nil>\n", <-seen)
		require.Zero(t, later.Load())
		require.ErrorIs(t, errorOf(order.Find(t.Context(), "u")), client.ErrNotFound)
	})
}

func TestAStepThatMeetsItsCancellationIsUndone(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		var job *task.Handle[int]
		var undone journal
		job = submit(t, define(w.app, "order", func(ctx context.Context) (int, error) {
			charge := func(context.Context) (int, error) { return 7, errorOf(job.Cancel(t.Context())) }
			return task.Step(ctx, "charge", charge, task.Undo(undone.undo("charge")))
		}))
		w.start()

		require.Equal(t, client.JobCancelled, failureOf(t, job).State)
		require.Equal(t, []string{"charge=7"}, undone.read())
	})
}

func TestAnUndoThatFailsForGoodIsNamedAndTheOthersStillRun(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		var undone journal
		var flaky, broken, nested atomic.Int32
		var isDeployed atomic.Bool
		job := submit(t, define(w.app, "order", func(ctx context.Context) (int, error) {
			_ = undone.step(ctx, "first", 1)
			_, _ = task.Step(ctx, "flaky", returning(2), task.Undo(func(ctx context.Context, _ int) error {
				return errorOf(failingOnce(&flaky, errDeclined)(ctx))
			}))
			_, _ = task.Step(ctx, "broken", returning(3), task.Undo(func(context.Context, int) error {
				panic(fmt.Sprint("boom ", broken.Add(1)))
			}))
			_, _ = task.Step(ctx, "nesting", returning(4), task.Undo(func(ctx context.Context, _ int) error {
				_, _ = task.Step(ctx, "nested", counting(&nested))
				return nil
			}))
			if !isDeployed.Load() {
				_ = undone.step(ctx, "removed", 5)
			}
			_ = undone.step(ctx, "last", 6)
			return waitForGo(ctx)
		}, task.Retries(1)))
		w.start()
		w.awaitSuspension(job)

		isDeployed.Store(true)
		must(job.Cancel(t.Context()))
		failure := failureOf(t, job)
		require.Equal(t, client.JobDeadLettered, failure.State)
		require.Regexp(t, `(?s)removed.*has not come to.*nesting.*inside undo.*broken.*boom 2`, failure.Cause)
		require.Equal(t, []string{"last=6", "first=1"}, undone.read())
		require.Equal(t, []int32{2, 2, 0}, []int32{flaky.Load(), broken.Load(), nested.Load()})
	})
}

func TestAGoroutineComesToItsUndoWhileAnotherCanGoNoFurther(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		var undone journal
		var calls atomic.Int32
		job := submit(t, define(w.app, "order", func(ctx context.Context) (int, error) {
			var group errgroup.Group
			charged := make(chan struct{})
			group.Go(func() error {
				return errorOf(task.Step(ctx, "ship", func(context.Context) (int, error) {
					<-charged
					return int(calls.Add(1)), errDeclined
				}))
			})
			group.Go(func() error {
				defer close(charged)
				testkit.Pace(20 * time.Millisecond) // the other step is called first
				return undone.step(ctx, "charge", 1)
			})
			return 0, group.Wait()
		}, task.Retries(0)))
		w.start()

		require.Contains(t, failureOf(t, job).Cause, "declined")
		require.Equal(t, []string{"charge=1"}, undone.read())
		require.EqualValues(t, 1, calls.Load())
	})
}

func TestAStepThatSucceedsAfterItWasAbandonedIsUndone(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		var undone journal
		job := submit(t, define(w.app, "order", func(ctx context.Context) (int, error) {
			brief, cancel := context.WithCancel(ctx)
			defer cancel()
			fellBack := make(chan struct{})
			var running sync.WaitGroup
			running.Go(func() {
				defer cancel()
				_, _ = task.Step(brief, "card", func(context.Context) (int, error) {
					cancel()
					<-fellBack
					return 7, nil
				}, task.Undo(undone.undo("card")))
			})

			<-brief.Done()
			_ = undone.step(ctx, "invoice", 1)
			close(fellBack)
			running.Wait()
			return 0, errDeclined
		}, task.Retries(0)))
		w.start()

		require.Contains(t, failureOf(t, job).Cause, "declined")
		require.Equal(t, []string{"card=7", "invoice=1"}, undone.read())
	})
}

// This test is not parallel, because it sets the global tracer provider.
func TestNeitherMiddlewareNorSpansTakeAnUndoForACompletion(t *testing.T) {
	spans := tracetest.NewSpanRecorder()
	otel.SetTracerProvider(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans)))
	t.Cleanup(func() { otel.SetTracerProvider(noop.NewTracerProvider()) })

	var undone journal
	var seen []error
	record := func(ctx context.Context, _ *task.Delivery, next func(context.Context) error) error {
		seen = append(seen, next(ctx))
		return seen[len(seen)-1]
	}
	app := task.NewApp("shop", task.Config{HandlerMiddleware: []task.HandlerMiddleware{record}})
	_ = failureOf(t, submit(t, withHarness(t, app, func(ctx context.Context) (int, error) {
		if undone.step(ctx, "charge", 1) != nil {
			return 1, nil
		}
		return 0, worker.DeadLetter(errDeclined)
	})))

	require.Len(t, seen, 2)
	require.ErrorIs(t, seen[1], task.ErrUndoing)
	require.Equal(t, []string{"charge=1"}, undone.read())
	require.Equal(t, codes.Error, spans.Ended()[1].Status().Code)
	require.Contains(t, spans.Ended()[1].Attributes(), attribute.Bool("waggle.undoing", true))
}
