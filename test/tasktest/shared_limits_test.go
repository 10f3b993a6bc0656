package tasktest

import (
	"context"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/pg/pgtest"
)

// ocrVariable makes the program a worker of the app ocr, and names its tasks.
const ocrVariable = "WAGGLE_TEST_OCR"

// All tasks of the app share ocrAPI, and "table" also has tableLimit. Handlers take so long that each number binds.
var (
	ocrAPI     = taskinfo.Limit{Name: "ocr-api", Concurrency: 2, Rate: 480, Per: 60, Burst: 3, By: "customer"}
	tableLimit = taskinfo.Limit{Concurrency: 3}

	ocrTasks     = []string{"page", "table", "photo"}
	ocrWorkers   = []string{"page table", "table photo", "page table photo"}
	ocrCustomers = []string{"a", "b", "c"}
)

// limited gives a task of the app a named limit, or one of its own.
func limited(app *task.App, l taskinfo.Limit) task.Option {
	per := time.Duration(l.Per) * time.Second
	limit := task.Limit{Concurrency: l.Concurrency, Rate: l.Rate, Per: per, Burst: l.Burst, By: l.By}
	if l.Name == "" {
		return task.Limited(limit)
	}
	return task.Limited(app.Limit(l.Name, limit))
}

func ocrOptions(app *task.App, name string) []task.Option {
	if name == "table" {
		return []task.Option{limited(app, ocrAPI), limited(app, tableLimit)}
	}
	return []task.Option{limited(app, ocrAPI)}
}

func newOCR(tasks []string) *task.App {
	app := task.NewApp("ocr", task.Config{Lease: 2 * time.Second})
	for _, name := range tasks {
		task.Define(app, name, func(context.Context, call) (task.None, error) {
			testkit.Pause(0, 300*time.Millisecond)
			return task.None{}, nil
		}, ocrOptions(app, name)...)
	}
	return app
}

// Each round kills a broker and a worker while a backlog drains, and every other round also PostgreSQL. With
// WAGGLE_TEST_LONG there are 20 rounds.
func TestASharedLimitSurvivesKillsAndLosesNoPlace(t *testing.T) {
	rounds := 3
	if os.Getenv("WAGGLE_TEST_LONG") != "" {
		rounds = 20
	}

	server := pgtest.NewServer(t, map[string]string{"fsync": "off"})
	database := pgtest.New(t, pgtest.On(server), pgtest.Finalized())
	brokers := testkit.StartCluster(t, database.URL, 3, "WAGGLE_ENCRYPTION_KEY="+strings.Repeat("ab", 32))
	o := startOCR(t, brokers)

	for round := range rounds {
		o.submitBacklog(100)
		testkit.Pause(200*time.Millisecond, time.Second)

		victim := brokers[rand.N(len(brokers))]
		victim.Kill()
		o.replaceWorker(rand.N(len(ocrWorkers)))
		victim.Restart(t)
		if round%2 == 1 {
			server.StopImmediately()
			server.Start()
		}
		o.awaitJobs()
	}
	o.auditLeases()

	for _, worker := range o.workers {
		worker.Kill()
	}
	o.requireNoLostPlace()
}

// ocr is the app, with its workers and the ledger of its jobs.
type ocr struct {
	t       *testing.T
	brokers testkit.Cluster
	client  *client.Client
	workers []*testkit.Process
	tasks   map[string]*task.Task[call, task.None]
	jobs    []*crmJob
}

func startOCR(t *testing.T, brokers testkit.Cluster) *ocr {
	o := &ocr{t: t, brokers: brokers, client: testkit.NewClient(t, brokers.URLs()...)}
	for _, queue := range taskinfo.Queues("ocr") {
		options := map[string]any{"encryptionEnabled": queue == "ocr.high", "deliveryLimit": 0}
		_, err := o.client.Configure(t.Context(), client.Configuration{Queue: queue, Options: options})
		require.NoError(t, err)
	}

	app := task.NewApp("ocr", task.Config{Client: o.client})
	o.tasks = map[string]*task.Task[call, task.None]{}
	for _, name := range ocrTasks {
		o.tasks[name] = task.Remote[call, task.None](app, name, ocrOptions(app, name)...)
	}

	o.workers = make([]*testkit.Process, len(ocrWorkers))
	for i := range o.workers {
		o.replaceWorker(i)
	}
	return o
}

// replaceWorker starts one that prefers its own broker.
func (o *ocr) replaceWorker(i int) {
	if o.workers[i] != nil {
		o.workers[i].Kill()
	}
	urls := slices.Concat(o.brokers.URLs()[i:], o.brokers.URLs()[:i])
	environ := []string{"WAGGLE_URL=" + strings.Join(urls, ","), ocrVariable + "=" + ocrWorkers[i]}
	o.workers[i] = testkit.StartProgram(o.t, os.Args[0], environ, nil)
}

func (o *ocr) submit(name, customer string, priority task.Priority) *crmJob {
	job := &crmJob{task: name, call: call{Number: len(o.jobs), Customer: customer}}
	var err error
	job.handle, err = o.tasks[name].Submit(o.t.Context(), job.call, task.WithPriority(priority))
	require.NoError(o.t, err)

	o.jobs = append(o.jobs, job)
	return job
}

func (o *ocr) submitBacklog(count int) {
	priorities := []task.Priority{task.High, task.Normal, task.Low}
	for range count {
		o.submit(pick("page", "photo", "table", "table"), pick(ocrCustomers...), priorities[rand.N(len(priorities))])
	}
}

func (o *ocr) awaitJobs() {
	ctx, cancel := context.WithTimeout(o.t.Context(), 2*testkit.Timeout)
	defer cancel()

	for _, job := range o.jobs {
		if job.attempts != nil {
			continue
		}
		status, err := job.handle.Wait(ctx)
		require.NoError(o.t, err, "%+v stays behind", job)
		require.Equal(o.t, client.JobCompleted, status.State)
		job.attempts = status.Attempts
	}
}

// auditLeases requires each limit to have been reached, and never exceeded.
func (o *ocr) auditLeases() {
	leases, outcomes := map[string][]client.JobAttempt{}, map[string]int{}
	for _, job := range o.jobs {
		leases[job.Customer] = append(leases[job.Customer], job.attempts...)
		leases[job.task] = append(leases[job.task], job.attempts...)
		for _, attempt := range job.attempts {
			outcomes[attempt.Outcome]++
		}
	}
	o.t.Logf("the leases of %d jobs ended as %v", len(o.jobs), outcomes)

	limits := map[string]taskinfo.Limit{"table": tableLimit}
	for _, customer := range ocrCustomers {
		limits[customer] = ocrAPI
	}
	for name, limit := range limits {
		require.NoError(o.t, ledger.CheckLimit(limit, leases[name]), name)
		peak, _ := ledger.PeakLeases(leases[name])
		require.Equal(o.t, limit.Concurrency, peak, name)
	}
}

// requireNoLostPlace takes all places of a customer by hand, at the low priority, and gives them back in each way. Jobs
// of another task and priority must then get them, through another broker. Nothing else can free a place, because the
// leases last an hour.
func (o *ocr) requireNoLostPlace() {
	t, ctx := o.t, o.t.Context()
	for _, queue := range taskinfo.Queues("ocr") {
		options := map[string]any{"leaseTime": 3600}
		_, err := o.client.Configure(ctx, client.Configuration{Queue: queue, Options: options})
		require.NoError(t, err)
	}

	for i, way := range o.waysToFreePlaces() {
		t.Log("places come back after", way.name)
		customer := ocrCustomers[i%len(ocrCustomers)]
		first := testkit.NewClient(t, o.brokers[i%len(o.brokers)].URL)
		second := testkit.NewClient(t, o.brokers[(i+1)%len(o.brokers)].URL)

		var holders []placeHolder
		for range ocrAPI.Concurrency {
			job := o.submit("table", customer, task.Low)
			holders = append(holders, placeHolder{job, testkit.NextJobRun(t, first, "ocr.low")})
		}
		for range ocrAPI.Concurrency {
			o.submit("page", customer, task.High)
		}
		o.requireHeld(second, "ocr.high")

		way.free(holders)
		var runs []testkit.JobRun
		for range ocrAPI.Concurrency {
			runs = append(runs, testkit.NextJobRun(t, second, "ocr.high"))
		}
		for _, run := range runs {
			run.End(client.Completed)
		}
	}
}

// placeHolder is a job whose lease the test has.
type placeHolder struct {
	*crmJob
	testkit.JobRun
}

type wayToFreePlaces struct {
	name string
	free func([]placeHolder)
}

// waysToFreePlaces ends with the one that removes the queue. A cancelled or purged job has its place until its handler
// has returned.
func (o *ocr) waysToFreePlaces() []wayToFreePlaces {
	t, ctx := o.t, o.t.Context()
	return []wayToFreePlaces{
		{"a cancellation", func(holders []placeHolder) {
			for _, holder := range holders {
				_, err := holder.handle.Cancel(ctx)
				require.NoError(t, err)
				holder.End(client.Retry)
			}
		}},
		{"a suspension", func(holders []placeHolder) {
			for _, holder := range holders {
				holder.Suspend(stepinfo.KindSleep, "nap", time.Hour)
			}
		}},
		{"a purge", func(holders []placeHolder) {
			_, err := o.client.PurgeQueue(ctx, "ocr.low")
			require.NoError(t, err)
			for _, holder := range holders {
				holder.End(client.Retry)
			}
		}},
		{"the queue's deletion", func([]placeHolder) {
			_, err := o.client.DeleteQueue(ctx, "ocr.low")
			require.NoError(t, err)
		}},
	}
}

// requireHeld waits for long enough to refill the rate, so that only the concurrency can hold the jobs.
func (o *ocr) requireHeld(c *client.Client, queue string) {
	popped, err := c.Pop(o.t.Context(), client.PopRequest{
		Queue: queue, Group: taskinfo.Group, Delivery: client.PerKey, Wait: true, Timeout: 600 * time.Millisecond,
	})
	require.NoError(o.t, err)
	require.Nil(o.t, popped, "a job has started over the limit")
}

func TestFortyJobsUnderASharedLimitTakeFortyDeliveries(t *testing.T) {
	const jobs = 40
	c := testkit.NewClient(t, testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 3).URLs()...)
	app := task.NewApp("ocr", task.Config{Client: c})
	var calls atomic.Int64
	handle := func(context.Context, call) (task.None, error) {
		calls.Add(1)
		testkit.Pace(100 * time.Millisecond)
		return task.None{}, nil
	}

	o := &ocr{t: t, tasks: map[string]*task.Task[call, task.None]{}}
	for _, name := range ocrTasks {
		o.tasks[name] = task.Define(app, name, handle, ocrOptions(app, name)...)
	}
	o.submitBacklog(jobs)
	background(t, app.Run)
	o.awaitJobs()

	require.EqualValues(t, jobs, calls.Load())
	for _, job := range o.jobs {
		require.Len(t, job.attempts, 1, job.call)
	}
}
