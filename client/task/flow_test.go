package task_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/client/worker"
)

func TestAStageReadsAllPagesOfThePreviousOneInOrder(t *testing.T) {
	t.Parallel()
	var args []number
	var want []int
	for n := 100; n <= 1100; n++ {
		args = append(args, number{n})
		want = append(want, 2*n)
	}

	inBoth(t, task.Config{}, func(t *testing.T, app *task.App, start func()) {
		doubler := task.Define(app, "double", double)
		collector := task.Define(app, "collect", collect)
		start()

		flow := must(task.Then(task.NewFlow(app, doubler.Jobs(args)), collector.Job(task.None{})).Submit(t.Context()))
		require.Equal(t, want, resultOf(t, must(task.RestoreFlow[[]int](app, flow.String()))))
		require.Len(t, must(flow.Outcomes(t.Context(), 0)), len(args))

		one := task.NewFlow(app, doubler.Jobs(args[:1]))
		require.Equal(t, want[:1], resultOf(t, must(one.Submit(t.Context()))))
		require.Empty(t, resultOf(t, must(task.Then(one, doubler.Jobs(nil)).Submit(t.Context()))))
		require.Empty(t, resultOf(t, must(task.NewFlow(app, doubler.Jobs(nil)).Submit(t.Context()))))
	})
}

func TestAFailureOrACancellationStopsAFlow(t *testing.T) {
	t.Parallel()
	inBoth(t, task.Config{}, func(t *testing.T, app *task.App, start func()) {
		doubler := task.Define(app, "double", double, task.Retries(0))
		report := task.Define(app, "report", func(ctx context.Context, _ task.None) (task.Outcomes[int], error) {
			return task.Previous[int](ctx)
		})
		first := task.NewFlow(app, doubler.Jobs([]number{{1}, {unlucky}}))
		both := task.Then(first, report.Job(task.None{}))

		cancelled := must(both.Submit(t.Context()))
		require.Equal(t, client.FlowCancelled, must(cancelled.Cancel(t.Context())))
		require.Equal(t, client.JobCancelled, failureOf(t, cancelled).State)
		start()

		stopped := must(both.Submit(t.Context()))
		require.Contains(t, failureOf(t, stopped).Cause, "unlucky")
		require.Equal(t, client.JobWaiting, must(stopped.Outcomes(t.Context(), 1))[0].State)
		require.True(t, must(both.Submit(t.Context(), task.FlowID(stopped.String()))).Duplicate)

		outcomes := resultOf(t, must(both.Submit(t.Context(), task.ContinueOnFailure())))
		require.Equal(t, task.Outcome[int]{Task: "double", State: client.JobCompleted, Result: 2}, outcomes[0])
		require.Equal(t, client.JobDeadLettered, outcomes[1].State)
		require.Contains(t, failureOf(t, must(first.Submit(t.Context(), task.ContinueOnFailure()))).Cause, "unlucky")
	})
}

func TestAHandlersRetrySubmitsNoSecondFlow(t *testing.T) {
	t.Parallel()
	refuseIfEnded := func(ctx context.Context, _ *task.Outgoing, next func(context.Context) error) error {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return next(ctx)
	}
	config := task.Config{SendMiddleware: []task.SendMiddleware{refuseIfEnded}}
	inBoth(t, config, func(t *testing.T, app *task.App, start func()) {
		flow := task.NewFlow(app, task.Define(app, "double", double).Job(number{1}))
		parent := task.Define(app, "parent", func(ctx context.Context, _ task.None) ([]bool, error) {
			if task.Current(ctx).Attempt == 1 {
				ended, end := context.WithCancel(ctx)
				end()
				_, _ = flow.Submit(ended) // a failed submit uses up no ID
			}
			first := must(flow.Submit(ctx))
			if task.Current(ctx).Attempt == 1 {
				return nil, errors.New("try again")
			}
			second := must(flow.Submit(ctx))
			_, err := second.Result(ctx)
			return []bool{first.Duplicate, second.Duplicate}, err
		}, atOnce)
		start()

		for range 2 {
			require.Equal(t, []bool{true, false}, resultOf(t, must(parent.Submit(t.Context(), task.None{}))))
		}
	})
}

func TestALaterAttemptStartsTheFlowsThatNoEarlierOneHasSubmitted(t *testing.T) {
	t.Parallel()
	inBoth(t, task.Config{}, func(t *testing.T, app *task.App, start func()) {
		doubler := task.Define(app, "double", double)
		submitted := make(chan *task.FlowHandle[int], 3)
		poller := task.Define(app, "poll", func(ctx context.Context, _ task.None) (task.None, error) {
			attempt := task.Current(ctx).Attempt
			submitted <- must(task.NewFlow(app, doubler.Job(number{attempt})).Submit(ctx))
			switch attempt {
			case 1:
				return task.None{}, worker.Snooze(time.Millisecond)
			case 2:
				return task.None{}, errors.New("try again")
			}
			return task.None{}, nil
		}, atOnce)
		start()

		resultOf(t, must(poller.Submit(t.Context(), task.None{})))
		for _, want := range []int{2, 4, 6} {
			require.Equal(t, want, resultOf(t, <-submitted))
		}
	})
}
