package tasktest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
	"waggle/internal/testkit/releasetest"
	"waggle/pg/pgtest"
)

const heldJobs = 100_000

// latencyApp has a task "quick" whose handler reports its start, and a task "slow" whose handler never returns.
type latencyApp struct {
	name    string
	quick   *task.Task[task.None, task.None]
	started chan time.Time
}

func startLatencyApp(b *testing.B, c *client.Client, name string, limit task.Limit) *latencyApp {
	a := &latencyApp{name: name, started: make(chan time.Time, 1)}
	app := task.NewApp(name, task.Config{Client: c, Concurrency: 200, StopTimeout: time.Millisecond})
	a.quick = task.Define(app, "quick", func(context.Context, task.None) (task.None, error) {
		a.started <- time.Now()
		return task.None{}, nil
	})
	task.Define(app, "slow", func(ctx context.Context, _ call) (task.None, error) {
		<-ctx.Done()
		return task.None{}, ctx.Err()
	}, task.Limited(limit))
	background(b, app.Run)

	a.measure(b)
	return a
}

func (a *latencyApp) measure(b *testing.B) time.Duration {
	began := time.Now()
	handle, err := a.quick.Submit(b.Context(), task.None{})
	require.NoError(b, err)
	took := (<-a.started).Sub(began)

	_, err = handle.Wait(b.Context())
	require.NoError(b, err)
	testkit.Pace(5 * time.Millisecond) // for the worker's next pop
	return took
}

// fill sends jobs of 100 customers to one partition. With a key, all but the first wait behind it.
func (a *latencyApp) fill(b *testing.B, c *client.Client, count int, name, partition, key string) {
	for range count / 1000 {
		items := make([]client.Item, 1000)
		for i := range items {
			items[i] = client.Item{
				Queue: a.name + ".normal", Partition: partition, Key: key,
				Headers: map[string]string{taskinfo.TaskHeader: name},
				Payload: fmt.Appendf(nil, `{"customer":"%d"}`, rand.N(100)),
			}
		}
		_, err := c.Push(b.Context(), items)
		require.NoError(b, err)
	}
}

// BenchmarkJobBesideHeldJobs takes turns at timing one job, from its submit to its handler, in apps with 100,000 held
// jobs. Unread ones are compared with an empty app. Open ones are compared with an app that needs ordinary rounds,
// because 1,000 of its jobs wait behind a key.
func BenchmarkJobBesideHeldJobs(b *testing.B) {
	c := testkit.NewClient(b, testkit.StartCluster(b, testkit.DurableDatabase(b).URL, 1).URLs()...)
	one, each := task.Limit{Concurrency: 1}, task.Limit{Concurrency: 1, By: "customer"}
	apps := map[string]*latencyApp{}
	for name, limit := range map[string]task.Limit{
		"empty": one, "no-worker": one, "paused": one, "concurrency": one, "rate": {Rate: 0.001},
		"round": one, "open-no-worker": one, "open-by": each,
	} {
		apps[name] = startLatencyApp(b, c, name, limit)
	}

	_, err := c.Admin().PauseTask(b.Context(), "paused", "slow")
	require.NoError(b, err)
	for _, name := range []string{"paused", "concurrency", "rate"} {
		apps[name].fill(b, c, heldJobs, "slow", taskinfo.Partition("slow"), "")
	}
	apps["no-worker"].fill(b, c, heldJobs, "absent", taskinfo.Partition("absent"), "")
	apps["round"].fill(b, c, 1000, "slow", "shared", "key")
	apps["open-no-worker"].fill(b, c, heldJobs, "absent", "shared", "")
	apps["open-by"].fill(b, c, heldJobs, "slow", taskinfo.ValuePartition("slow", 0), "")

	times := map[string][]time.Duration{}
	for range 301 * b.N {
		for name, app := range apps {
			times[name] = append(times[name], app.measure(b))
		}
	}

	usual, round := median(times["empty"]), median(times["round"])
	b.ReportMetric(usual.Seconds()*1000, "empty-ms")
	b.ReportMetric(round.Seconds()*1000, "round-ms")
	for _, name := range []string{"no-worker", "paused", "concurrency", "rate"} {
		b.ReportMetric(float64(median(times[name]))/float64(usual), name+"/empty")
	}
	for _, name := range []string{"open-no-worker", "open-by"} {
		b.ReportMetric(float64(median(times[name]))/float64(round), name+"/round")
	}
}

// BenchmarkManyTasks takes turns at sending and running 1,000 jobs: of 20 tasks and of one on this build, and of one on
// a broker of 0.6.0. The SDK is the current one in each. In the app "limited", one of 20 tasks has a limit that it
// never reaches.
func BenchmarkManyTasks(b *testing.B) {
	server := pgtest.On(testkit.DurableServer(b))
	released := testkit.NewMember(b, "released", pgtest.New(b, server, pgtest.Empty()).URL)
	released.Build = releasetest.Named(b, "0.6.0").Optimized(b)
	released.Restart(b)
	url := testkit.StartCluster(b, pgtest.New(b, server, pgtest.Finalized()).URL, 1)[0].URL

	var handled sync.WaitGroup
	echo := func(_ context.Context, n number) (int, error) {
		handled.Done()
		return n.N, nil
	}
	start := func(url, name string, count int) (tasks []*task.Task[number, int]) {
		app := task.NewApp(name, task.Config{Client: testkit.NewClient(b, url), Concurrency: handlers})
		for i := range count {
			var options []task.Option
			if name == "limited" && i == 0 {
				options = append(options, task.Limited(task.Limit{Concurrency: 1000}))
			}
			tasks = append(tasks, task.Define(app, fmt.Sprint("task", i), echo, options...))
		}
		background(b, app.Run)
		return tasks
	}
	apps := map[string][]*task.Task[number, int]{
		"released": start(released.URL, "one", 1), "one": start(url, "one", 1), "twenty": start(url, "twenty", 20),
		"limited": start(url, "limited", 20),
	}

	rates := map[string][]float64{}
	for range 41 * b.N {
		for name, tasks := range apps {
			began := time.Now()
			handled.Add(stageJobs)
			concurrently(b, func() error {
				_, err := tasks[rand.N(len(tasks))].Submit(b.Context(), number{})
				return err
			})
			handled.Wait()
			rates[name] = append(rates[name], stageJobs/time.Since(began).Seconds())
		}
	}
	b.ReportMetric(median(rates["released"]), "0.6.0-jobs/s")
	b.ReportMetric(median(rates["one"])/median(rates["released"]), "one/0.6.0")
	b.ReportMetric(median(rates["twenty"])/median(rates["released"]), "twenty/0.6.0")
	b.ReportMetric(median(rates["limited"])/median(rates["released"]), "limited/0.6.0")
}
