package tasktest

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
)

var (
	backlogSize   = flag.Int("backlog", 1_000_000, "the jobs of one value in BenchmarkLimitBesideABacklog")
	overrideCount = flag.Int("overrides", 100_000, "the stored overrides in BenchmarkLimitSet")
)

// inParallel calls do for each number below count, from as many goroutines as there are handlers.
func inParallel(b *testing.B, count int, do func(n int) error) {
	var next atomic.Int64
	var callers sync.WaitGroup
	for range handlers {
		callers.Go(func() {
			for n := int(next.Add(1)); n <= count && !b.Failed(); n = int(next.Add(1)) {
				assert.NoError(b, do(n-1))
			}
		})
	}
	callers.Wait()
	require.False(b, b.Failed())
}

// BenchmarkLimitSharedRate counts the starts of four tasks with a backlog, which share a rate of 2,000. Each task has a
// worker on each of three brokers.
func BenchmarkLimitSharedRate(b *testing.B) {
	const rate, warmUp, window = 2000, 2 * time.Second, 10 * time.Second
	limit := taskinfo.Limit{Name: "api", Rate: rate}
	brokers := testkit.StartCluster(b, testkit.DurableDatabase(b).URL, 3)
	brokers.AwaitMesh(b)

	var starts [4]atomic.Int64
	sender := task.NewApp("shared", task.Config{Client: testkit.NewClient(b, brokers.URLs()...)})
	for i := range starts {
		remote := task.Remote[task.None, task.None](sender, fmt.Sprint("task", i))
		inParallel(b, 15_000, func(int) error {
			_, err := remote.Submit(b.Context(), task.None{})
			return err
		})
	}

	for _, url := range brokers.URLs() {
		app := task.NewApp("shared", task.Config{Client: testkit.NewClient(b, url), Concurrency: handlers})
		shared := limited(app, limit)
		for i := range starts {
			task.Define(app, fmt.Sprint("task", i), func(context.Context, task.None) (task.None, error) {
				starts[i].Add(1)
				return task.None{}, nil
			}, shared)
		}
		background(b, app.Run)
	}

	testkit.Pace(warmUp) // which spends the burst
	began := time.Now()
	for i := range starts {
		starts[i].Store(0)
	}
	testkit.Pace(window)

	allowed, total := rate*time.Since(began).Seconds(), 0.0
	for i := range starts {
		share := float64(starts[i].Load()) / allowed
		b.ReportMetric(share, fmt.Sprintf("task%d/rate", i))
		total += share
	}
	b.ReportMetric(total, "all/rate")
}

// BenchmarkLimitWithRoom takes turns at sending and running 1,000 jobs in apps whose limit is never reached, and in one
// without a limit. The apps "by-10" and "by-10000" have a named rate for each of that many customers.
func BenchmarkLimitWithRoom(b *testing.B) {
	c := testkit.NewClient(b, testkit.StartCluster(b, testkit.DurableDatabase(b).URL, 1).URLs()...)
	var handled sync.WaitGroup
	handle := func(context.Context, call) (task.None, error) {
		handled.Done()
		return task.None{}, nil
	}

	byCustomer := taskinfo.Limit{Name: "api", Rate: taskinfo.MaxRate, By: "customer"}
	limits := map[string]taskinfo.Limit{
		"none": {}, "concurrency": {Concurrency: 10_000}, "by-10": byCustomer, "by-10000": byCustomer,
	}
	tasks := map[string]*task.Task[call, task.None]{}
	for name, limit := range limits {
		app := task.NewApp(name, task.Config{Client: c, Concurrency: handlers})
		var options []task.Option
		if name != "none" {
			options = append(options, limited(app, limit))
		}
		tasks[name] = task.Define(app, "sync", handle, options...)
		background(b, app.Run)
	}

	rates := map[string][]float64{}
	for range 41 * b.N {
		for name, each := range tasks {
			customers := 10
			if name == "by-10000" {
				customers = 10_000
			}

			began := time.Now()
			handled.Add(stageJobs)
			concurrently(b, func() error {
				_, err := each.Submit(b.Context(), call{Customer: strconv.Itoa(rand.N(customers))})
				return err
			})
			handled.Wait()
			rates[name] = append(rates[name], stageJobs/time.Since(began).Seconds())
		}
	}

	b.ReportMetric(median(rates["none"]), "none-jobs/s")
	for _, name := range []string{"concurrency", "by-10", "by-10000"} {
		b.ReportMetric(median(rates[name])/median(rates["none"]), name+"/none")
	}
}

// customerApp runs one job of each customer at a time. A handler reports its start, and then waits for the end of the
// benchmark if its job has the number blocks.
type customerApp struct {
	name    string
	sync    *task.Task[call, task.None]
	started chan time.Time
}

const blocks = -1

func startCustomerApp(b *testing.B, c *client.Client, name string) *customerApp {
	a := &customerApp{name: name, started: make(chan time.Time, 1)}
	app := task.NewApp(name, task.Config{Client: c, Concurrency: 200, StopTimeout: time.Millisecond})
	a.sync = task.Define(app, "sync", func(ctx context.Context, job call) (task.None, error) {
		select {
		case a.started <- time.Now():
		case <-ctx.Done():
		}
		if job.Number == blocks {
			<-ctx.Done()
		}
		return task.None{}, ctx.Err()
	}, limited(app, taskinfo.Limit{Name: "api", Concurrency: 1, By: "customer"}))
	background(b, app.Run)

	a.timeStart(b, call{Customer: "first"})
	return a
}

// timeStart returns the time from a job's submit to its handler.
func (a *customerApp) timeStart(b *testing.B, job call) time.Duration {
	began := time.Now()
	_, err := a.sync.Submit(b.Context(), job)
	require.NoError(b, err)
	return a.awaitStart(b, began)
}

func (a *customerApp) awaitStart(b *testing.B, since time.Time) (took time.Duration) {
	select {
	case at := <-a.started:
		took = at.Sub(since)
	case <-time.After(testkit.Timeout):
		b.Fatalf("no job of %s has started", a.name)
	}
	testkit.Pace(5 * time.Millisecond) // for the ack, and the worker's next pop
	return took
}

// BenchmarkLimitBesideABacklog takes turns at timing the start of a new customer's job in two apps. Another customer is
// at its limit in both, with a million jobs in one and a single job in the other.
func BenchmarkLimitBesideABacklog(b *testing.B) {
	c := testkit.NewClient(b, testkit.StartCluster(b, testkit.DurableDatabase(b).URL, 1).URLs()...)
	small, large := startCustomerApp(b, c, "small"), startCustomerApp(b, c, "large")

	began := time.Now()
	for app, count := range map[*customerApp]int{small: 1, large: *backlogSize} {
		app.timeStart(b, call{Number: blocks, Customer: "busy"})
		inParallel(b, count, func(int) error {
			_, err := app.sync.Submit(b.Context(), call{Customer: "busy"})
			return err
		})
	}
	b.ReportMetric(time.Since(began).Seconds(), "sending-s")

	var usual, beside []time.Duration
	for n := range 501 * b.N {
		usual = append(usual, small.timeStart(b, call{Customer: strconv.Itoa(n)}))
		beside = append(beside, large.timeStart(b, call{Customer: strconv.Itoa(n)}))
	}
	b.ReportMetric(median(usual).Seconds()*1000, "usual-ms")
	b.ReportMetric(float64(median(beside))/float64(median(usual)), "beside/usual")
	b.ReportMetric(slices.Max(usual).Seconds()*1000, "usual-max-ms")
	b.ReportMetric(slices.Max(beside).Seconds()*1000, "beside-max-ms")
}

// copyOverride stores copies of an override for random values, which would take minutes through the API.
const copyOverride = `with app as (
		update waggle.limit_app set version = version + $1::int, overrides = overrides + $1::int where name = 'many'
		returning id, version)
	insert into waggle.limit_override (app_id, value_hash, version, rate, concurrency, name, value)
	select app.id, hashint8extended(n, 1), app.version - n + 1, o.rate, o.concurrency, o.name, o.value
	from app, generate_series(1, $1::int) n, (select * from waggle.limit_override limit 1) o`

// BenchmarkLimitSet takes turns at timing a higher concurrency, from its request to the start of a held job, in an app
// with 100,000 overrides and in one with few. The request goes to another broker than the worker's.
func BenchmarkLimitSet(b *testing.B) {
	database := testkit.DurableDatabase(b)
	brokers := testkit.StartCluster(b, database.URL, 2)
	brokers.AwaitMesh(b)
	c, operator := testkit.NewClient(b, brokers[0].URL), testkit.NewClient(b, brokers[1].URL)
	few, many := startCustomerApp(b, c, "few"), startCustomerApp(b, c, "many")
	raise := func(app *customerApp, customer string) error {
		limit := client.LimitRef{App: app.name, Name: "api", Value: []byte(strconv.Quote(customer))}
		return operator.SetLimit(b.Context(), limit, client.LimitOverride{Concurrency: 2})
	}

	const requests = 500
	began := time.Now()
	inParallel(b, requests, func(n int) error { return raise(many, fmt.Sprint("stored", n)) })
	b.ReportMetric(requests/time.Since(began).Seconds(), "sets/s")
	testkit.RunSQL(b, testkit.ConnectTo(b, database.URL), copyOverride, *overrideCount-requests)

	times := map[*customerApp][]time.Duration{}
	for n := range 41 {
		for _, app := range []*customerApp{few, many} {
			customer := strconv.Itoa(n)
			app.timeStart(b, call{Number: blocks, Customer: customer})
			_, err := app.sync.Submit(b.Context(), call{Customer: customer})
			require.NoError(b, err)
			testkit.Pause(20*time.Millisecond, 270*time.Millisecond)

			began := time.Now()
			require.NoError(b, raise(app, customer))
			times[app] = append(times[app], app.awaitStart(b, began))
		}
	}
	b.ReportMetric(median(times[many]).Seconds()*1000, "many-ms")
	b.ReportMetric(slices.Max(times[many]).Seconds()*1000, "many-max-ms")
	b.ReportMetric(float64(median(times[many]))/float64(median(times[few])), "many/few")
}
