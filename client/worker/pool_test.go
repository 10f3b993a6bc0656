package worker_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
)

// poolFixture records the queue of each handler call.
type poolFixture struct {
	*jobStub
	took    time.Duration
	started journal[string]
}

// withPool runs the test with handlers that are slow, and with handlers that are fast enough to fetch ahead.
func withPool(t *testing.T, test func(*testing.T, *poolFixture)) {
	t.Parallel()
	for _, took := range []time.Duration{10 * time.Millisecond, 3 * time.Second} {
		t.Run(took.String(), func(t *testing.T) {
			withJobStub(t, func(t *testing.T, b *jobStub) { test(t, &poolFixture{jobStub: b, took: took}) })
		})
	}
}

func (f *poolFixture) queue(name string, concurrency int) worker.Queue {
	handler := worker.Handle(func(context.Context, message) error {
		f.started.add(name)
		time.Sleep(f.took)
		return nil
	})
	return worker.Serve(f.config(name, worker.PerMessage, concurrency), handler)
}

// start runs a pool of 8 handlers.
func (f *poolFixture) start(queues ...worker.Queue) {
	runUntilStopped(f.t, func(ctx context.Context) error {
		return worker.RunPool(ctx, f.client, worker.PoolConfig{Concurrency: 8}, queues...)
	})
}

// await sleeps for the given number of handler calls and a half, and returns the queues of all calls so far.
func (f *poolFixture) await(rounds int) []string {
	time.Sleep(time.Duration(rounds)*f.took + f.took/2)
	return f.started.all()
}

func occurrences(all []string, name string) int {
	return len(slices.DeleteFunc(slices.Clone(all), func(s string) bool { return s != name }))
}

func TestAHigherPriorityGoesFirst(t *testing.T) {
	withPool(t, func(t *testing.T, f *poolFixture) {
		f.push("low", keyless(400)...)
		f.push("high", keyless(80)...)
		f.start(f.queue("low", 0), f.queue("high", 0).WithPriority(1))

		started := f.await(20)
		require.Equal(t, 80, occurrences(started[:80], "high"))

		// The pool is now full of low messages, and may have fetched more.
		f.push("high", keyless(80)...)
		later := f.await(20)[len(started):]
		first := slices.Index(later, "high")
		require.Less(t, first, 8)
		require.Equal(t, 80, occurrences(later[first:first+88], "high"))

		f.await(30)
		f.requireCounts("low", 0, 0)
	})
}

func TestWeightsDivideAPool(t *testing.T) {
	withPool(t, func(t *testing.T, f *poolFixture) {
		f.push("a", keyless(600)...)
		f.push("b", keyless(600)...)
		f.start(f.queue("a", 0).WithWeight(3), f.queue("b", 0), f.queue("empty", 0).WithWeight(100))

		require.InDelta(t, 300, occurrences(f.await(55)[:400], "a"), 15)
	})
}

func TestIdleQueuesCostTheOthersNothing(t *testing.T) {
	withPool(t, func(t *testing.T, f *poolFixture) {
		f.push("busy", keyless(400)...)
		f.start(f.queue("busy", 0), f.queue("urgent", 0).WithPriority(1), f.queue("heavy", 0).WithWeight(100))

		f.await(51)
		f.requireCounts("busy", 0, 0)
	})
}

func TestAQueueStaysWithinItsOwnConcurrency(t *testing.T) {
	withPool(t, func(t *testing.T, f *poolFixture) {
		f.push("capped", keyless(400)...)
		f.push("rest", keyless(400)...)
		f.start(f.queue("capped", 2).WithPriority(1), f.queue("rest", 0))

		started := f.await(20)
		require.InDelta(t, 40, occurrences(started, "capped"), 2)
		require.InDelta(t, 120, occurrences(started, "rest"), 6)
	})
}

func TestInvalidOptionsAreRefusedWithARemedy(t *testing.T) {
	t.Parallel()
	c, err := client.New(client.Config{Direct: newStubBroker()})
	require.NoError(t, err)

	serve := func(config worker.Config) worker.Queue {
		config.Queue = "q"
		return worker.Serve(config, worker.Handle(succeed))
	}
	valid := serve(worker.Config{Delivery: worker.PerKey})
	for remedy, queues := range map[string][]worker.Queue{
		"needs a queue":       nil,
		"set Delivery":        {serve(worker.Config{})},
		"use worker.PerKey":   {serve(worker.Config{Delivery: "keys"})},
		"remove it":           {serve(worker.Config{Delivery: worker.PerKey, SetAside: 1})},
		"no negative numbers": {serve(worker.Config{Delivery: worker.PerKey, HandlerTimeout: -1})},
		"must be between 1":   {valid.WithWeight(0)},
		"to one Serve":        {valid, valid},
		"worker.Handle":       {worker.Serve(worker.Config{Queue: "q", Delivery: worker.PerKey})},
	} {
		err := worker.RunPool(t.Context(), c, worker.PoolConfig{}, queues...)
		require.ErrorIs(t, err, client.ErrInvalid)
		require.ErrorContains(t, err, remedy)
	}
}
