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
	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/client/task"
	"waggle/client/waggletest"
	"waggle/client/worker"
	"waggle/internal/testkit"
)

func waitForGo(ctx context.Context) (int, error) { return task.WaitFor[int](ctx, "go", time.Hour) }

func TestAJobContinuesAfterASignalASleepAndAChild(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		var charges atomic.Int32
		child := task.Define(w.app, "double", double)
		job := submit(t, define(w.app, "checkout", func(ctx context.Context) (int, error) {
			charge := must(task.Step(ctx, "charge", counting(&charges)))
			paid := must(waitForGo(ctx))
			if err := task.Sleep(ctx, "nap", 50*time.Millisecond); err != nil {
				return 0, err
			}
			return task.Run(ctx, "ship", child.Job(number{100*task.Current(ctx).Attempt + paid + charge}))
		}, task.Retries(0)))
		w.start()

		w.awaitSuspension(job)
		require.Equal(t, []string{"charge=completed", "go=waiting"}, describeSteps(t, w.app, job))
		require.WithinDuration(t, time.Now().Add(time.Hour), must(job.Status(t.Context())).DueAt, time.Minute)
		require.True(t, must(w.app.Signal(t.Context(), "go", 20)))
		require.False(t, must(w.app.Signal(t.Context(), "go", 30)))

		require.Equal(t, 242, resultOf(t, job))
		require.Equal(t, 1, attemptsOf(t, job))
	})
}

func TestASignalReachesLaterWaitsAndATimeoutIsFinal(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		must(w.app.Signal(t.Context(), "go", 7))
		early := submit(t, define(w.app, "early", waitForGo))
		uncaught := submit(t, define(w.app, "uncaught", func(ctx context.Context) (int, error) {
			_, err := task.WaitFor[int](ctx, "never", -time.Second)
			return 0, fmt.Errorf("wait for the payment: %w", err)
		}))
		caught := submit(t, define(w.app, "caught", func(ctx context.Context) (int, error) {
			value, err := task.WaitFor[int](ctx, "late", 20*time.Millisecond)
			if !errors.Is(err, task.ErrSignalTimeout) {
				return value, err
			}
			if must(w.app.Signal(ctx, "late", 1)) {
				return 0, errors.New("again")
			}
			return -1, nil
		}))
		w.start()

		require.Equal(t, 7, resultOf(t, early))
		require.Equal(t, -1, resultOf(t, caught))
		require.Contains(t, failureOf(t, uncaught).Cause, task.ErrSignalTimeout.Error())
		require.Equal(t, 1, attemptsOf(t, uncaught))
	})
}

func TestAJobIsSuspendedWhateverItsHandlerDoesWithTheError(t *testing.T) {
	t.Parallel()
	var late atomic.Int32
	reactions := []func(context.Context) (int, error){
		returning(-1),
		func(context.Context) (int, error) { return 0, errors.New("replaced") },
		func(context.Context) (int, error) { return 0, worker.DeadLetter(nil) },
		func(context.Context) (int, error) { panic("unexpected") },
		func(ctx context.Context) (int, error) { return task.Step(ctx, "late", counting(&late)) },
		func(ctx context.Context) (int, error) { return 0, task.Sleep(ctx, "late", time.Hour) },
	}

	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		var jobs []*task.Handle[int]
		for i, react := range reactions {
			jobs = append(jobs, submit(t, define(w.app, fmt.Sprint(i), func(ctx context.Context) (int, error) {
				value, err := waitForGo(ctx)
				if err != nil {
					return react(ctx)
				}
				return value, nil
			}, task.Retries(0))))
		}
		w.start()
		for _, job := range jobs {
			w.awaitSuspension(job)
		}

		must(w.app.Signal(t.Context(), "go", 7))
		for _, job := range jobs {
			require.Equal(t, 7, resultOf(t, job))
		}
		require.Zero(t, late.Load())
	})
}

func TestAFailureInAnErrgroupCancelsTheOtherSteps(t *testing.T) {
	t.Parallel()
	cause := errors.New("declined")
	seen := make(chan error, 1)
	job := submit(t, withHarness(t, newApp("shop", nil), func(ctx context.Context) (int, error) {
		group, ctx := errgroup.WithContext(ctx)
		return task.Step(ctx, "slow", func(ctx context.Context) (int, error) {
			group.Go(func() error { return cause })
			<-ctx.Done()
			seen <- context.Cause(ctx)
			return 1, nil
		})
	}))

	require.Equal(t, 1, resultOf(t, job))
	require.Equal(t, cause, <-seen)
}

func TestMiddlewareSeesASuspensionAsASnoozeAndCannotCompleteTheJob(t *testing.T) {
	t.Parallel()
	var seen []error
	swallow := func(ctx context.Context, _ *task.Delivery, next func(context.Context) error) error {
		seen = append(seen, next(ctx))
		return nil
	}
	app := task.NewApp("shop", task.Config{HandlerMiddleware: []task.HandlerMiddleware{swallow}})
	job := submit(t, withHarness(t, app, func(ctx context.Context) (int, error) {
		_ = task.Sleep(ctx, "nap", time.Second)
		return len(seen), nil
	}))

	require.Equal(t, 1, resultOf(t, job))
	require.ErrorIs(t, seen[0], task.ErrSuspended)
	require.Equal(t, client.Retry, worker.OutcomeOf(seen[0]).Status)
}

func TestASuspendedJobReleasesItsKeyKeepsItsUniqueValueAndCanBeCancelled(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		waiter := define(w.app, "wait", waitForGo)
		job := submit(t, waiter, task.WithKey("k"), task.WithUnique("u"))
		later := submit(t, define(w.app, "later", returning(1)), task.WithKey("k"))
		w.start()

		require.Equal(t, 1, resultOf(t, later))
		w.awaitSuspension(job)
		require.True(t, submit(t, waiter, task.WithUnique("u")).Duplicate)
		for listed, err := range w.app.Jobs(t.Context(), task.JobFilter{Task: "wait"}) {
			require.NoError(t, err)
			require.Equal(t, client.JobSuspended, listed.State)
		}

		require.Equal(t, client.JobCancelled, must(job.Cancel(t.Context())))
		must(w.app.Signal(t.Context(), "go", 1))
		require.Equal(t, client.JobCancelled, failureOf(t, job).State)
	})
}

func TestRunReturnsWhatAHandleWould(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		doubler := task.Define(w.app, "double", double, task.Retries(0))
		collector := task.Define(w.app, "collect", collect)
		tagged := task.Define(w.app, "tag", func(ctx context.Context, _ task.None) (string, error) {
			return task.Current(ctx).Tags["order"], nil
		})
		flow := task.Then(task.NewFlow(w.app, doubler.Jobs([]number{{3}, {4}})), collector.Job(task.None{}))

		job := must(task.Define(w.app, "parent", func(ctx context.Context, _ task.None) ([]any, error) {
			results := []any{
				must(task.Run(ctx, "job", tagged.Job(task.None{}))),
				must(task.Run(ctx, "one", doubler.Jobs([]number{{1}}))),
				must(task.Run(ctx, "none", doubler.Jobs(nil))),
				must(task.Run(ctx, "flow", flow, task.FlowName("sum"))),
			}
			_, err := task.Run(ctx, "partly", doubler.Jobs([]number{{1}, {unlucky}}), task.ContinueOnFailure())
			if failure, ok := errors.AsType[*task.JobFailedError](err); ok {
				return append(results, failure.State), nil
			}
			return nil, err
		}, task.Retries(0)).Submit(t.Context(), task.None{}, task.WithTag("order", 7)))
		failing := submit(t, define(w.app, "failing", func(ctx context.Context) (int, error) {
			return task.Run(ctx, "child", doubler.Job(number{unlucky}))
		}))
		w.start()

		require.Equal(t, "[7 [2] [] [6 8] dead_lettered]", fmt.Sprint(resultOf(t, job)))
		require.Contains(t, failureOf(t, failing).Cause, `run "child": task "double": the job ended as dead_lettered`)
		require.Equal(t, 1, attemptsOf(t, failing))
	})
}

func TestAChildWithTooLargeResultsDeadLettersItsParent(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		large := task.Define(w.app, "large", func(context.Context, task.None) (string, error) {
			return strings.Repeat("x", 3_500_000), nil
		})
		job := submit(t, define(w.app, "parent", func(ctx context.Context) (int, error) {
			return 0, errorOf(task.Run(ctx, "child", large.Jobs(make([]task.None, 5))))
		}))
		w.start()

		require.Contains(t, failureOf(t, job).Cause, "exceed 16 MiB")
	})
}

func TestACancellationFailsTheParentAndReachesChildrenThatAreNotDetached(t *testing.T) {
	t.Parallel()
	stepsInBoth(t, func(t *testing.T, w stepWorld) {
		leaf := define(w.app, "leaf", waitForGo)
		type plainTask = *task.Task[task.None, int]
		running := func(name string, child plainTask, options ...task.FlowOption) plainTask {
			return define(w.app, name, func(ctx context.Context) (int, error) {
				return task.Run(ctx, "child", child.Job(task.None{}), options...)
			})
		}
		parent := running("parent", leaf)
		grandparent, detaching := running("grandparent", parent), running("detaching", leaf, task.Detach())
		w.start()

		start := func(of plainTask) (*task.Handle[int], *task.FlowHandle[int]) {
			job := submit(t, of)
			w.awaitSuspension(job)
			return job, must(task.RestoreFlow[int](w.app, must(job.Status(t.Context())).Steps[0].Flow))
		}
		leaves := func(state client.JobState) (n int) {
			for _, err := range w.app.Jobs(t.Context(), task.JobFilter{Task: "leaf", State: state}) {
				require.NoError(t, err)
				n++
			}
			return n
		}

		job, _ := start(grandparent)
		testkit.Eventually(t, "the leaf waits", func() bool { return leaves(client.JobSuspended) == 1 })
		must(job.Cancel(t.Context()))
		testkit.Eventually(t, "the leaf is cancelled", func() bool { return leaves(client.JobSuspended) == 0 })

		job, flow := start(parent)
		must(flow.Cancel(t.Context()))
		require.Contains(t, failureOf(t, job).Cause, "the job ended as cancelled")

		job, flow = start(detaching)
		must(job.Cancel(t.Context()))
		must(w.app.Signal(t.Context(), "go", 7))
		require.Equal(t, 7, resultOf(t, flow))
	})
}

func TestInATestAChildNeedsAHandlerOrAStub(t *testing.T) {
	t.Parallel()
	remote := task.Remote[number, int](newApp("warehouse", nil), "ship")
	app := newApp("shop", nil)
	tasks := waggletest.NewTasks(t, app)
	parent := define(app, "parent", func(ctx context.Context) (int, error) {
		return task.Run(ctx, "ship", remote.Job(number{4}))
	})

	abandoned := submit(t, parent)
	tasks.Advance(task.MaxWait)
	require.Contains(t, tasks.Jobs("parent")[0].Error, "has not ended within 90 days")
	require.Equal(t, client.JobDeadLettered, failureOf(t, abandoned).State)

	job := submit(t, parent)
	require.ErrorContains(t, errorOf(job.Result(t.Context())), "waggletest.Stub")
	waggletest.Stub(tasks, remote, double)
	require.Equal(t, 8, resultOf(t, job))
}
