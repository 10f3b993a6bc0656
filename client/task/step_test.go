package task_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/client/waggletest"
	"waggle/internal/testkit"
)

// stepWorld is an app with one slot, on the broker or in memory.
type stepWorld struct {
	t   *testing.T
	app *task.App
	// start lets jobs run, and runDue runs those that are due in memory.
	start  func() (stop func())
	runDue func()
	// serve runs a task of another app that doubles.
	serve func(*task.App, *task.Task[number, int])
}

// stepsInBoth is inBoth for tests that act while a job is suspended.
func stepsInBoth(t *testing.T, test func(t *testing.T, w stepWorld)) {
	config := task.Config{Client: broker.Client(), Concurrency: 1, Logger: silent}
	t.Run("on a broker", func(t *testing.T) {
		app := task.NewApp(uuid.NewString(), config)
		test(t, stepWorld{
			t: t, app: app, start: func() func() { return work(t, app) }, runDue: func() {},
			serve: func(other *task.App, _ *task.Task[number, int]) { work(t, other) },
		})
	})
	t.Run("in memory", func(t *testing.T) {
		app := task.NewApp(uuid.NewString(), config)
		tasks := waggletest.NewTasks(t, app)
		test(t, stepWorld{
			t: t, app: app, start: func() func() { return func() {} }, runDue: func() { tasks.Advance(0) },
			serve: func(_ *task.App, doubler *task.Task[number, int]) { waggletest.Stub(tasks, doubler, double) },
		})
	})
}

func (w stepWorld) awaitSuspension(job *task.Handle[int]) {
	w.t.Helper()
	w.runDue()
	awaitSuspension(w.t, job)
}

func awaitSuspension[R any](t *testing.T, job *task.Handle[R]) {
	t.Helper()
	testkit.Eventually(t, "the job is suspended", func() bool {
		return must(job.Status(t.Context())).State == client.JobSuspended
	})
}

// define adds a task without arguments, whose retries are due at once.
func define(
	app *task.App, name string, handler func(context.Context) (int, error), options ...task.Option,
) *task.Task[task.None, int] {
	call := func(ctx context.Context, _ task.None) (int, error) { return handler(ctx) }
	return task.Define(app, name, call, append([]task.Option{atOnce}, options...)...)
}

func submit(t *testing.T, to *task.Task[task.None, int], options ...task.SendOption) *task.Handle[int] {
	return must(to.Submit(t.Context(), task.None{}, options...))
}

// counting returns a step's function whose result is the number of its calls.
func counting(calls *atomic.Int32) func(context.Context) (int, error) {
	return func(context.Context) (int, error) { return int(calls.Add(1)), nil }
}

func returning[R any](value R) func(context.Context) (R, error) {
	return func(context.Context) (R, error) { return value, nil }
}

// describeSteps returns NAME=STATE for each step of a job.
func describeSteps(t *testing.T, app *task.App, job fmt.Stringer) (steps []string) {
	c := must(app.Client())
	for _, step := range must(c.DescribeJob(t.Context(), must(c.Job(job.String())).Ref())).Steps {
		steps = append(steps, step.Name+"="+string(step.State))
	}
	return steps
}

func attemptsOf(t *testing.T, job *task.Handle[int]) int {
	return len(must(job.Status(t.Context())).Attempts)
}

func TestAStoredStepOutlastsRetriesAndAFailedOneRunsAgain(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		var stored, tries atomic.Int32
		flaky := func(context.Context) (int, error) {
			if tries.Add(1) < 4 {
				return 0, errors.New("not yet")
			}
			return 10, nil
		}
		job := submit(t, define(w.app, "retry", func(ctx context.Context) (int, error) {
			first := must(task.Step(ctx, "stored", counting(&stored)))
			second, err := task.Step(ctx, "flaky", flaky)
			if err != nil {
				second, err = task.Step(ctx, "flaky", flaky)
			}
			return first + second, err
		}))
		w.start()

		require.Equal(t, 11, resultOf(t, job))
		require.Equal(t, 3, attemptsOf(t, job))
		require.Equal(t, []string{"stored=completed", "flaky=failed", "flaky#2=completed"},
			describeSteps(t, w.app, job))
	})
}

func TestTheFirstRunGetsTheStoredValueToo(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		job := must(task.Define(w.app, "kind", func(ctx context.Context, _ task.None) (string, error) {
			value, err := task.Step(ctx, "any", returning[any](7))
			must(task.Step(ctx, "none", returning(task.None{})))
			return fmt.Sprintf("%T", value), err
		}).Submit(t.Context(), task.None{}))
		w.start()

		require.Equal(t, "float64", resultOf(t, job))
	})
}

func TestAValueThatCannotBeStoredDeadLettersTheJobEvenIfTheHandlerIgnoresIt(t *testing.T) {
	t.Parallel()
	var deep any
	for range 501 {
		deep = []any{deep}
	}
	values := map[string]any{
		"store it elsewhere": strings.Repeat("x", 4<<20), "not valid UTF-8": "\xff", "nest": deep,
		"NaN": math.NaN(), "encode the value": struct{ hidden int }{1},
	}

	app := newApp("shop", nil)
	tasks := waggletest.NewTasks(t, app)
	for cause, value := range values {
		job := submit(t, define(app, uuid.NewString(), func(ctx context.Context) (int, error) {
			_, _ = task.Step(ctx, "bad", returning(value))
			return 0, nil
		}))
		require.Contains(t, failureOf(t, job).Cause, cause)
		require.Equal(t, 1, attemptsOf(t, job))

		_, err := app.Signal(t.Context(), "bad", value)
		require.ErrorContains(t, err, cause)
	}
	require.Empty(t, tasks.Jobs("")[0].Steps)
}

func TestAStoredResultThatTheNewTypeWouldChangeDeadLettersTheJob(t *testing.T) {
	t.Parallel()
	type before struct{ ChargeID string }
	type after struct{ ID string }
	job := submit(t, withHarness(t, newApp("shop", nil), func(ctx context.Context) (int, error) {
		if task.Current(ctx).Attempt == 1 {
			must(task.Step(ctx, "charge", returning(before{"a"})))
			return 0, errors.New("deploy")
		}
		_, _ = task.Step(ctx, "charge", returning(after{"a"}))
		return 1, nil
	}))

	require.Contains(t, failureOf(t, job).Cause, `"ChargeID"`)
}

func TestBadCallsAreRefusedAndStoreNothing(t *testing.T) {
	t.Parallel()
	app := newApp("shop", nil)
	child := task.Define(app, "double", double)
	var kept context.Context
	job := submit(t, withHarness(t, app, func(ctx context.Context) (int, error) {
		kept = context.WithoutCancel(ctx)
		errs := []error{
			task.Sleep(ctx, "", 0), task.Sleep(ctx, "a\nb", 0), task.Sleep(ctx, strings.Repeat("x", 257), 0),
			task.Sleep(ctx, "long", task.MaxWait+1),
			errorOf(task.Run(ctx, "child", child.Job(number{-1}))),
			errorOf(task.Run(ctx, "child", child.Job(number{1}, task.WithUnique("a")))),
			errorOf(task.Run(ctx, "child", child.Job(number{1}), task.FlowID("a"))),
			errorOf(app.Signal(ctx, "", nil)),
			errorOf(task.Step(ctx, "often", returning(1), task.StepRetries(101))),
			errorOf(task.Step(ctx, "never", returning(1), task.StepRetries(-1))),
			errorOf(task.Receive[int](ctx, "nothing", time.Hour)),
			errorOf(task.Receive[int](ctx, "long", task.MaxWait+1, "a")),
			errorOf(task.WaitFor[int](ctx, "", time.Hour, task.WaitName("a"))),
			errorOf(task.Race(ctx)),
		}
		for _, err := range errs {
			if !errors.Is(err, client.ErrInvalid) {
				t.Errorf("got %v", err)
			}
		}
		return 1, nil
	}))

	require.Equal(t, 1, resultOf(t, job))
	require.Empty(t, describeSteps(t, app, job))
	require.ErrorContains(t, task.Sleep(kept, "late", 0), "a running handler")
	require.ErrorContains(t, task.Sleep(t.Context(), "outside", 0), "a running handler")
}

func withHarness(t *testing.T, app *task.App, handler func(context.Context) (int, error)) *task.Task[task.None, int] {
	waggletest.NewTasks(t, app)
	return define(app, "main", handler)
}

func errorOf[T any](_ T, err error) error { return err }

func TestMisuseDeadLettersTheJobEvenIfTheHandlerIgnoresIt(t *testing.T) {
	t.Parallel()
	inStep := func(misuse func(context.Context) error) func(context.Context) error {
		return func(ctx context.Context) error {
			return errorOf(task.Step(ctx, "outer", func(ctx context.Context) (int, error) { return 0, misuse(ctx) }))
		}
	}
	misuses := map[string]func(context.Context) error{
		`sleep "a": the name is used twice`: func(ctx context.Context) error {
			return errors.Join(task.Sleep(ctx, "a", 0), task.Sleep(ctx, "a", 0))
		},
		`step "a": the name is used twice`: func(ctx context.Context) error {
			must(task.Step(ctx, "a", returning(1)))
			return errorOf(task.Step(ctx, "a", returning(1)))
		},
		`sleep "a": it is inside step "outer"`: inStep(func(ctx context.Context) error {
			return task.Sleep(ctx, "a", 0)
		}),
		`step "a": it is inside step "outer"`: inStep(func(ctx context.Context) error {
			return errorOf(task.Step(ctx, "a", returning(1)))
		}),
	}

	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		jobs := map[string]*task.Handle[int]{}
		for cause, misuse := range misuses {
			jobs[cause] = submit(t, define(w.app, uuid.NewString(), func(ctx context.Context) (int, error) {
				_ = misuse(ctx)
				return 1, nil
			}))
		}
		w.start()

		for cause, job := range jobs {
			require.Contains(t, failureOf(t, job).Cause, cause)
			require.Equal(t, 1, attemptsOf(t, job))
			require.NotEqual(t, "1", string(must(job.Status(t.Context())).Result))
		}
	})
}

func TestAJobOverTheLimitOfItsStepsIsDeadLettered(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		job := submit(t, define(w.app, "large", func(ctx context.Context) (int, error) {
			for i := range 9 {
				_, _ = task.Step(ctx, fmt.Sprint(i), returning(strings.Repeat("x", 4<<20-2)))
			}
			return 1, nil
		}))
		w.start()

		require.Contains(t, failureOf(t, job).Cause, "step_limit")
		require.Equal(t, 1, attemptsOf(t, job))
		require.Len(t, describeSteps(t, w.app, job), 8)
	})
}

func TestAChangedKindFailsTheAttemptAndAChangedTypeDeadLettersTheJob(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		var calls atomic.Int32
		job := submit(t, define(w.app, "changing", func(ctx context.Context) (int, error) {
			switch task.Current(ctx).Attempt {
			case 1:
				must(task.Step(ctx, "typed", returning("secret")))
				return 0, errors.Join(task.Sleep(ctx, "kind", 0), errors.New("deploy"))
			case 2:
				return task.Step(ctx, "kind", counting(&calls))
			}
			return task.Step(ctx, "typed", counting(&calls))
		}))
		w.start()

		cause := failureOf(t, job).Cause
		require.Contains(t, cause, `step "typed": the result does not fit its Go type`)
		require.NotContains(t, cause, "secret")
		attempts := must(job.Status(t.Context())).Attempts
		require.Len(t, attempts, 3)
		require.Contains(t, attempts[1].Error, "with the kind sleep")
		require.Zero(t, calls.Load())
	})
}

func TestAStepThatOutlastsTheTimeoutIsStillStored(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		var calls atomic.Int32
		job := submit(t, define(w.app, "slow", func(ctx context.Context) (int, error) {
			n, err := task.Step(ctx, "slow", func(ctx context.Context) (int, error) {
				<-ctx.Done()
				return int(calls.Add(1)), nil
			})
			return n, errors.Join(err, ctx.Err())
		}, task.Timeout(300*time.Millisecond)))
		w.start()

		require.Equal(t, 1, resultOf(t, job))
	})
}

func TestTheFlowsOfAStepDoNotShiftThoseAfterIt(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		flow := task.NewFlow(w.app, task.Define(w.app, "double", double).Job(number{1}))
		ids := make(chan string, 8)
		start := func(ctx context.Context) (int, error) {
			ids <- must(flow.Submit(ctx)).String()
			return 0, nil
		}
		job := submit(t, define(w.app, "parent", func(ctx context.Context) (int, error) {
			must(task.Step(ctx, "a", start))
			must(task.Step(ctx, "b", start))
			must(start(ctx))
			if task.Current(ctx).Attempt == 1 {
				return 0, errors.New("again")
			}
			return 0, nil
		}))
		w.start()
		resultOf(t, job)

		inA, inB, outside, again := <-ids, <-ids, <-ids, <-ids
		require.Len(t, map[string]bool{inA: true, inB: true, outside: true}, 3)
		require.Equal(t, outside, again)
	})
}
