package task_test

import (
	"encoding/json"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/outbox"
	"waggle/client/task"
	"waggle/client/waggletest"
	"waggle/internal/testkit"
)

func TestAnInvalidLimitPanicsWithItsField(t *testing.T) {
	t.Parallel()
	for cause, limit := range map[string]task.Limit{
		"concurrency or rate must be set": {By: "n"},
		"concurrency must be from":        {Concurrency: -1},
		"rate must be from":               {Rate: math.NaN()},
		`by "N", which is not an argument; use one of the JSON names ["n"]`: {Rate: 1, By: "N"},
	} {
		func() {
			defer func() { require.Contains(t, fmt.Sprint(recover()), cause) }()
			task.Remote[*number, int](newApp("shop", nil), "double", task.Limited(limit))
		}()
	}
}

func TestALimitedTaskKeepsItsPriority(t *testing.T) {
	t.Parallel()
	app := newApp("shop", nil)
	render := task.Define(app, "render", double, task.Limited(task.Limit{Rate: 1}), task.DefaultPriority(task.Low))
	tasks := waggletest.NewTasks(t, app)
	high := task.WithPriority(task.High)

	_, submitErr := render.Submit(t.Context(), number{}, high)
	_, flowErr := task.NewFlow(app, render.Job(number{}, high)).Submit(t.Context())
	outboxErr := outbox.ForTask(render).Send(t.Context(), nil, number{}, high)
	for _, err := range []error{submitErr, flowErr, outboxErr} {
		require.ErrorIs(t, err, client.ErrInvalid)
		require.ErrorContains(t, err, "remove WithPriority")
	}
	require.Empty(t, tasks.Jobs(""))

	require.Equal(t, 2, resultOf(t, must(render.Submit(t.Context(), number{1}, task.WithPriority(task.Low)))))
}

func TestKeylessJobsGoToThePartitionsOfTheirTask(t *testing.T) {
	t.Parallel()
	app := newApp(uuid.NewString(), broker.Client())
	plain := task.Remote[json.RawMessage, int](app, "resize", task.Limited(task.Limit{Concurrency: 1}))
	byCustomer := task.Remote[json.RawMessage, int](app, "sync", task.Limited(task.Limit{Rate: 1, By: "customer"}))
	partitionOf := func(of *task.Task[json.RawMessage, int], args string, options ...task.SendOption) string {
		stored := must(of.Submit(t.Context(), json.RawMessage(args), options...)).String()
		var status *client.JobStatus
		testkit.Eventually(t, "the job is in its queue", func() bool {
			status = must(must(of.Restore(stored)).Status(t.Context()))
			return status.State != client.JobDelayed
		})
		return status.Partition
	}

	require.Equal(t, "task:resize", partitionOf(plain, `{}`))
	require.Equal(t, "task:resize", partitionOf(plain, `{}`, task.WithDelay(time.Millisecond)))
	require.NotContains(t, partitionOf(plain, `{}`, task.WithKey("k")), "task")
	for args, partition := range map[string]string{
		`{"customer":"acme"}`:      "task.2:sync",
		`{"customer":"\u00e9<"}`:   "task.10:sync",
		`{"customer":7}`:           "task.57:sync",
		`{"customer": [1, "a"]}`:   "task.32:sync",
		`{"customer":null}`:        "task.52:sync",
		`{"other":{"customer":1}}`: "task.52:sync",
	} {
		require.Equal(t, partition, partitionOf(byCustomer, args), args)
	}
}
