package task_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/client/task"
	"waggle/client/waggletest"
	"waggle/internal/testkit"
)

// awaitWait returns when the job is suspended with this wait.
func (w stepWorld) awaitWait(job *task.Handle[int], name string) {
	w.t.Helper()
	w.runDue()
	testkit.Eventually(w.t, "the job waits for "+name, func() bool {
		return slices.Contains(describeSteps(w.t, w.app, job), name+"=waiting")
	})
	awaitSuspension(w.t, job)
}

// fanOut runs n children at once, and returns the sum of their results. Each goroutine first calls prepare.
func fanOut(child *task.Task[number, int], n int, prepare func(i int)) func(context.Context) (int, error) {
	return func(ctx context.Context) (int, error) {
		var sum atomic.Int64
		group, ctx := errgroup.WithContext(ctx)
		for i := range n {
			group.Go(func() error {
				prepare(i)
				result, err := task.Run(ctx, fmt.Sprint(i), child.Job(number{i}))
				sum.Add(int64(result))
				return err
			})
		}
		err := group.Wait()
		return int(sum.Load()), err
	}
}

func defineWaiter(app *task.App) *task.Task[number, int] {
	return task.Define(app, "waiter", func(ctx context.Context, own number) (int, error) {
		return own.N, errorOf(task.WaitFor[int](ctx, fmt.Sprint("go ", own.N), time.Hour))
	})
}

func TestEveryGoroutinesChildIsSubmittedBeforeTheSuspension(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(int){
		"at once": func(int) {},
		"late":    func(i int) { testkit.Pace(time.Duration(i/6) * 200 * time.Millisecond) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stepsInBoth(t, func(t *testing.T, w stepWorld) {
				job := submit(t, define(w.app, "parent", fanOut(defineWaiter(w.app), 8, prepare), task.Retries(0)))
				w.start()
				w.awaitSuspension(job)

				steps := must(job.Status(t.Context())).Steps
				require.Len(t, steps, 8)
				for i, step := range steps {
					must(must(task.RestoreFlow[int](w.app, step.Flow)).Status(t.Context()))
					must(w.app.Signal(t.Context(), fmt.Sprint("go ", i), nil))
				}
				require.Equal(t, 28, resultOf(t, job))
				require.Equal(t, 1, attemptsOf(t, job))
			})
		})
	}
}

func TestAWokenRunNeitherStoresNorSubmitsItsOpenWaitsAgain(t *testing.T) {
	t.Parallel()
	proxy := &stepProxy{}
	app := appBehind(proxy)
	child := task.Remote[number, int](app, "remote")
	job := submit(t, define(app, "parent", func(ctx context.Context) (int, error) {
		var group errgroup.Group
		group.Go(func() error { return errorOf(fanOut(child, 4, func(int) {})(ctx)) })
		group.Go(func() error { return errorOf(waitForGo(ctx)) })
		return 0, group.Wait()
	}))
	work(t, app)
	awaitSuspension(t, job)

	must(app.Signal(t.Context(), "go", nil))
	testkit.Eventually(t, "the job is suspended again", func() bool { return proxy.count(suspendJob) == 2 })
	require.Equal(t, []int{5, 4}, []int{proxy.count(storeStep), proxy.count("POST /api/v1/flows")})
}

func untilCancelled(ctx context.Context) (int, error) {
	<-ctx.Done()
	return 0, ctx.Err()
}

func TestEachKindOfWaitCanWinAgainstAStepInEveryRun(t *testing.T) {
	t.Parallel()
	for winner, name := range []string{"sleep", "signal", "message", "child", "step"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stepsInBoth(t, func(t *testing.T, w stepWorld) { testRace(t, w, winner, name) })
		})
	}
}

func testRace(t *testing.T, w stepWorld, winner int, name string) {
	var job *task.Handle[int]
	var calls atomic.Int32
	child := task.Remote[number, int](w.app, "absent")
	if name == "child" {
		other := newApp(uuid.NewString(), broker.Client()) // the step occupies the first app's slot
		child = task.Define(other, "double", double)
		w.serve(other, child)
	}
	length := time.Hour
	if name == "sleep" {
		length = 100 * time.Millisecond
	}

	step := func(ctx context.Context) (int, error) {
		calls.Add(1)
		switch name {
		case "signal":
			must(w.app.Signal(t.Context(), "go", 1))
		case "message":
			must(0, job.Send(t.Context(), "a", 1))
		case "step":
			return 1, nil
		}
		return untilCancelled(ctx)
	}

	winners := make(chan int, 8)
	job = submit(t, define(w.app, "race", func(ctx context.Context) (int, error) {
		first, err := task.Race(ctx,
			func(ctx context.Context) error { return task.Sleep(ctx, "sleep", length) },
			func(ctx context.Context) error { return errorOf(waitForGo(ctx)) },
			func(ctx context.Context) error { return errorOf(receive(ctx, "message", "a")) },
			func(ctx context.Context) error { return errorOf(task.Run(ctx, "child", child.Job(number{1}))) },
			func(ctx context.Context) error { return errorOf(task.Step(ctx, "step", step)) },
		)
		if err != nil {
			return 0, err
		}
		winners <- first
		return first, nap(ctx)
	}, task.Retries(0)))
	w.start()

	require.Equal(t, winner, resultOf(t, job))
	require.Equal(t, winner, <-winners)
	require.LessOrEqual(t, calls.Load(), int32(1))
}

// selectFirst is a race without task.Race.
func selectFirst(ctx context.Context, branches ...func(context.Context) error) (int, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	errs := make([]error, len(branches))
	ended := make(chan int, len(branches))
	for i, branch := range branches {
		go func() {
			errs[i] = branch(ctx)
			ended <- i
		}()
	}
	first := <-ended
	return first, errs[first]
}

// A signal and then a message arrive while the job is suspended, and no worker runs.
func TestAReceiveThatLosesARaceTakesNoMessage(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		race     func(context.Context, ...func(context.Context) error) (int, error)
		reaction time.Duration
	}{"Race": {task.Race, 100 * time.Millisecond}, "select": {selectFirst, time.Millisecond}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stepsInBoth(t, func(t *testing.T, w stepWorld) {
				job := submit(t, define(w.app, "race", func(ctx context.Context) (int, error) {
					winner, err := row.race(ctx,
						func(ctx context.Context) error { return errorOf(receive(ctx, "loser", "a")) },
						func(ctx context.Context) error {
							defer testkit.Pace(row.reaction)
							return errorOf(waitForGo(ctx))
						},
					)
					if err != nil || winner == 0 {
						return -1, err
					}
					message, err := task.Receive[int](ctx, "next", 0, "a")
					return message.Value, err
				}))
				stop := w.start()
				w.awaitSuspension(job)
				stop()

				must(w.app.Signal(t.Context(), "go", nil))
				require.NoError(t, job.Send(t.Context(), "a", 7))
				w.start()
				require.Equal(t, 7, resultOf(t, job))
			})
		})
	}
}

// The worker's looks fail, so it does not learn of the signal while the step runs.
func TestAWaitThatEndsUnseenComesAfterTheStepThatTheHandlerHasSeen(t *testing.T) {
	t.Parallel()
	app := appBehind(refusing(watchWaits, 1000, http.StatusBadRequest, "invalid_request"))
	var job *task.Handle[int]
	signal := func(ctx context.Context) (bool, error) {
		testkit.Eventually(t, "the wait has begun", func() bool { return len(describeSteps(t, app, job)) > 0 })
		stored, err := app.Signal(ctx, "go", nil)
		testkit.Eventually(t, "the wait has ended", func() bool {
			return describeSteps(t, app, job)[0] == "go=completed"
		})
		return stored, err
	}
	job = submit(t, define(app, "race", func(ctx context.Context) (int, error) {
		return task.Race(ctx,
			func(ctx context.Context) error { return errorOf(waitForGo(ctx)) },
			func(ctx context.Context) error { return errorOf(task.Step(ctx, "step", signal)) },
		)
	}))
	work(t, app)

	require.Equal(t, 1, resultOf(t, job))
	require.Equal(t, []string{"step=completed", "go=completed"}, describeSteps(t, app, job))
}

func slowAfterwards(ctx context.Context, _ *task.Delivery, next func(context.Context) error) error {
	defer time.Sleep(time.Minute)
	return next(ctx)
}

func TestAHandlerThatReturnsWithAPendingWaitCompletes(t *testing.T) {
	t.Parallel()
	for name, pause := range map[string]time.Duration{"at once": 0, "after other work": time.Second} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				app := task.NewApp("shop", task.Config{HandlerMiddleware: []task.HandlerMiddleware{slowAfterwards}})
				tasks := waggletest.NewTasks(t, app)
				submit(t, define(app, "main", func(ctx context.Context) (int, error) {
					go func() { _, _ = waitForGo(ctx) }()
					time.Sleep(time.Millisecond + pause)
					return 1, nil
				}))

				tasks.Advance(0)
				require.Equal(t, client.JobCompleted, tasks.Jobs("main")[0].State)
			})
		})
	}
}

func TestAnAbandonedWaitDoesNotWakeTheJob(t *testing.T) {
	t.Parallel()
	var runs atomic.Int32
	job := submit(t, withHarness(t, newApp("shop", nil), func(ctx context.Context) (int, error) {
		run := runs.Add(1)
		_, _ = task.Race(ctx,
			func(ctx context.Context) error { return task.Sleep(ctx, "first", time.Minute) },
			func(ctx context.Context) error { return task.Sleep(ctx, "loser", time.Hour) },
		)
		return int(run), task.Sleep(ctx, "long", 2*time.Hour)
	}))

	require.Equal(t, 3, must(job.Result(t.Context())))
}

func TestThePanicOfABranchFailsTheAttempt(t *testing.T) {
	t.Parallel()
	app := newApp("shop", nil)
	waggletest.NewTasks(t, app)
	job := submit(t, define(app, "race", func(ctx context.Context) (int, error) {
		return task.Race(ctx,
			func(ctx context.Context) error { return errorOf(task.Step(ctx, "slow", untilCancelled)) },
			func(context.Context) error { panic(errors.New("boom")) },
		)
	}, task.Retries(0)))

	require.Contains(t, failureOf(t, job).Cause, "panic: boom")
}
