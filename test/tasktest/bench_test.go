package tasktest

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/client/worker"
	"waggle/internal/testkit"
)

const (
	stageJobs = 1000
	handlers  = 100
)

type number struct{ N int }

func median[T float64 | time.Duration](samples []T) T {
	slices.Sort(samples)
	return samples[len(samples)/2]
}

func background(b testing.TB, run func(context.Context) error) {
	var running sync.WaitGroup
	running.Go(func() { assert.NoError(b, run(b.Context())) })
	b.Cleanup(running.Wait)
}

// concurrently calls send once for each job of a stage, from as many goroutines as there are handlers.
func concurrently(b *testing.B, send func() error) {
	var senders sync.WaitGroup
	for range handlers {
		senders.Go(func() {
			for range stageJobs / handlers {
				assert.NoError(b, send())
			}
		})
	}
	senders.Wait()
}

// BenchmarkJobRates takes turns at sending 1,000 jobs and running them. Every job stores a result. A flow's time lasts
// until its status is completed, and that of the others until their last handler.
func BenchmarkJobRates(b *testing.B) {
	ctx := b.Context()
	c := testkit.NewClient(b, testkit.StartCluster(b, testkit.DurableDatabase(b).URL, 1).URLs()...)
	var handled sync.WaitGroup
	start := func(name string) (*task.App, *task.Task[number, int]) {
		app := task.NewApp(name, task.Config{Client: c, Concurrency: handlers})
		echo := task.Define(app, "echo", func(_ context.Context, n number) (int, error) {
			handled.Done()
			return n.N, nil
		})
		background(b, app.Run)
		return app, echo
	}
	_, alone := start("tasks")
	app, staged := start("flows")

	_, err := c.DeclareApp(ctx, "plain") // for the same settings
	require.NoError(b, err)
	plain := client.NewStream[number](c, "plain.normal")
	background(b, func(ctx context.Context) error {
		config := worker.Config{Queue: "plain.normal", Group: "tasks", Delivery: worker.PerKey, Concurrency: handlers}
		return worker.Run(ctx, c, config, worker.Handle(func(_ context.Context, m worker.Message[number]) error {
			handled.Done()
			return m.SetResult(m.Value.N)
		}))
	})

	sends := map[string]func(){
		"plain": func() {
			concurrently(b, func() error {
				_, err := plain.Submit(ctx, "tasks", number{})
				return err
			})
		},
		"bulk": func() {
			items := slices.Repeat([]client.Item{{Queue: "plain.normal", Payload: []byte(`{"N":0}`)}}, stageJobs)
			_, err := c.Push(ctx, items)
			require.NoError(b, err)
		},
		"task": func() {
			concurrently(b, func() error {
				_, err := alone.Submit(ctx, number{})
				return err
			})
		},
		"stage": func() {
			flow, err := task.NewFlow(app, staged.Jobs(make([]number, stageJobs))).Submit(ctx)
			require.NoError(b, err)
			_, err = flow.Wait(ctx)
			require.NoError(b, err)
		},
	}

	rates := map[string][]float64{}
	for range 41 * b.N {
		for name, send := range sends {
			began := time.Now()
			handled.Add(stageJobs)
			send()
			handled.Wait()
			rates[name] = append(rates[name], stageJobs/time.Since(began).Seconds())
		}
	}
	b.ReportMetric(median(rates["plain"]), "plain-jobs/s")
	b.ReportMetric(median(rates["task"])/median(rates["plain"]), "task/plain")
	b.ReportMetric(median(rates["stage"])/median(rates["plain"]), "stage/plain")
	b.ReportMetric(median(rates["stage"])/median(rates["bulk"]), "stage/bulk")
}

// BenchmarkNextStage measures the time between the handlers of 100 stages, on three brokers.
func BenchmarkNextStage(b *testing.B) {
	c := testkit.NewClient(b, testkit.StartCluster(b, testkit.DurableDatabase(b).URL, 3).URLs()...)
	app := task.NewApp("chain", task.Config{Client: c})
	const stages = 100
	calls := make(chan time.Time, stages)
	tick := task.Define(app, "tick", func(context.Context, task.None) (task.None, error) {
		calls <- time.Now()
		return task.None{}, nil
	})
	background(b, app.Run)

	flow := task.NewFlow(app, tick.Job(task.None{}))
	for range stages - 1 {
		flow = task.Then(flow, tick.Job(task.None{}))
	}

	var gaps []time.Duration
	for range 3 * b.N {
		_, err := flow.Submit(b.Context())
		require.NoError(b, err)
		last := <-calls
		for range stages - 1 {
			next := <-calls
			gaps = append(gaps, next.Sub(last))
			last = next
		}
	}
	b.ReportMetric(median(gaps).Seconds()*1000, "median-ms")
	b.ReportMetric(testkit.P99Milliseconds(gaps), "p99-ms")
}
