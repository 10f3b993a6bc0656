package tasktest

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/internal/testkit/releasetest"
	"waggle/pg/pgtest"
)

// tasksVariable names the tasks of a worker of the app crm.
const tasksVariable = "WAGGLE_TEST_TASKS"

// crmLimits has all tasks of the app. The zero limit stands for none.
var crmLimits = map[string]task.Limit{
	"render": {Concurrency: 2},
	"sync":   {Concurrency: 1, Rate: 4, By: "customer"},
	"mail":   {Rate: 8},
	"index":  {},
}

// workerTasks has the tasks of each worker. The last is that of 0.6.0, which takes all.
var workerTasks = []string{"render mail", "sync index", "render sync", "all"}

type call struct {
	Number   int    `json:"number"`
	Customer string `json:"customer"`
}

func limitOptions(name string) []task.Option {
	if crmLimits[name] == (task.Limit{}) {
		return nil
	}
	return []task.Option{task.Limited(crmLimits[name])}
}

func newCRM(journal io.Writer, tasks []string) *task.App {
	app := task.NewApp("crm", task.Config{Lease: 3 * time.Second, Concurrency: 4})
	for _, name := range tasks {
		task.Define(app, name, func(_ context.Context, c call) (task.None, error) {
			_, _ = fmt.Fprintln(journal, "start", c.Number, "current")
			testkit.Pause(10*time.Millisecond, 120*time.Millisecond)
			_, _ = fmt.Fprintln(journal, "end", c.Number, "current")
			return task.None{}, nil
		}, limitOptions(name)...)
	}
	return app
}

// Each round kills a broker and a worker of each tenant. One tenant's queue is encrypted.
func TestLimitsOrderAndRoutingSurviveKills(t *testing.T) {
	oldWorker := releasetest.Named(t, "0.6.0").Compile(t, "testdata/worker060/main.go")
	brokers := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 3,
		"--tenancy-header", "--trusted-proxy", "WAGGLE_ENCRYPTION_KEY="+strings.Repeat("ab", 32))
	crms := []*crm{startCRM(t, brokers, oldWorker, true), startCRM(t, brokers, oldWorker, false)}

	for range 5 {
		var submits sync.WaitGroup
		for _, each := range crms {
			submits.Go(func() { each.submitMany(60) })
		}

		testkit.Pause(200*time.Millisecond, 1200*time.Millisecond)
		victim := brokers[rand.N(len(brokers))]
		victim.Kill()
		for _, each := range crms {
			each.replaceWorker(rand.N(len(workerTasks)))
		}
		victim.Restart(t)
		submits.Wait()
	}

	for _, each := range crms {
		each.awaitJobs()
		each.workers[len(workerTasks)-1].Kill()
		each.runOneAtATime()
		each.auditLimits()
		each.auditJournal()
		for _, log := range each.logs {
			require.NotContains(t, log.String(), "unknown task")
		}
	}
}

// crm is the app of one tenant.
type crm struct {
	t         *testing.T
	environ   []string
	journal   string
	oldWorker string
	workers   []*testkit.Process
	// logs has the output of every worker that the app has had.
	logs   []*testkit.Log
	client *client.Client
	app    *task.App
	tasks  map[string]*task.Task[call, task.None]
	jobs   []*crmJob
}

type crmJob struct {
	call
	task, key string
	handle    *task.Handle[task.None]
	// attempts is read once the job has ended.
	attempts []client.JobAttempt
}

func startCRM(t *testing.T, brokers testkit.Cluster, oldWorker string, encrypted bool) *crm {
	id := uuid.NewString()
	c := &crm{t: t, oldWorker: oldWorker, journal: filepath.Join(t.TempDir(), "journal")}
	c.client = testkit.NewClientOf(t, client.Config{URLs: brokers.URLs(), Tenant: id})
	options := map[string]any{"encryptionEnabled": encrypted, "deliveryLimit": 0}
	_, err := c.client.Configure(t.Context(), client.Configuration{Queue: "crm.normal", Options: options})
	require.NoError(t, err)

	c.app, c.tasks = task.NewApp("crm", task.Config{Client: c.client}), map[string]*task.Task[call, task.None]{}
	for name := range crmLimits {
		c.tasks[name] = task.Remote[call, task.None](c.app, name, limitOptions(name)...)
	}

	c.environ = []string{
		"WAGGLE_URL=" + strings.Join(brokers.URLs(), ","), "WAGGLE_TENANT=" + id, journalVariable + "=" + c.journal,
	}
	c.workers = make([]*testkit.Process, len(workerTasks))
	for i := range c.workers {
		c.replaceWorker(i)
	}

	testkit.Eventually(t, "the workers have stored their limits", func() bool {
		list, _ := c.client.Admin().Tasks(t.Context(), client.TaskQuery{App: "crm"})
		return len(list.Tasks) == len(crmLimits)
	})
	return c
}

func (c *crm) replaceWorker(i int) {
	if c.workers[i] != nil {
		c.workers[i].Kill()
	}

	program := os.Args[0]
	if workerTasks[i] == "all" {
		program = c.oldWorker
	}
	environ := slices.Concat(c.environ, []string{tasksVariable + "=" + workerTasks[i]})
	c.workers[i] = testkit.StartProgram(c.t, program, environ, nil)
	c.logs = append(c.logs, c.workers[i].Log)
}

func pick(choices ...string) string { return choices[rand.N(len(choices))] }

// submit sends the next job, and retries as the SDK does.
func (c *crm) submit(name, key string) *crmJob {
	job := &crmJob{task: name, key: key, call: call{Number: len(c.jobs), Customer: pick("a", "b", "c")}}
	var options []task.SendOption
	if key != "" {
		options = append(options, task.WithKey(key))
	}

	var err error
	job.handle, err = c.tasks[name].Submit(c.t.Context(), job.call, options...)
	if assert.NoError(c.t, err) {
		c.jobs = append(c.jobs, job)
	}
	return job
}

func (c *crm) submitMany(count int) {
	for range count {
		c.submit(pick("render", "sync", "mail", "index"), pick("", "", "", "k", "l", "m"))
		testkit.Pause(0, 20*time.Millisecond)
	}
}

func (c *crm) await(job *crmJob) {
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*testkit.Timeout)
	defer cancel()

	status, err := job.handle.Wait(ctx)
	require.NoError(c.t, err, "%+v stays behind", job)
	require.Equal(c.t, client.JobCompleted, status.State)
	job.attempts = status.Attempts
}

func (c *crm) awaitJobs() {
	for _, job := range c.jobs {
		c.await(job)
	}
}

// runOneAtATime sends each job to idle workers. No later job can make up for a lost wake-up.
func (c *crm) runOneAtATime() {
	for range 4 {
		for name := range crmLimits {
			c.await(c.submit(name, ""))
			c.await(c.submit(name, "k"))
		}
	}
}

// auditLimits checks the leases that the database has recorded, by its own clock.
func (c *crm) auditLimits() {
	type gate struct{ task, customer string }
	attempts := map[gate][]client.JobAttempt{}
	expired := 0
	for _, job := range c.jobs {
		at := gate{task: job.task}
		if crmLimits[job.task].By != "" {
			at.customer = job.Customer
		}
		attempts[at] = append(attempts[at], job.attempts...)

		for _, attempt := range job.attempts {
			if attempt.Outcome == "expired" {
				expired++
			}
		}
	}

	for at, all := range attempts {
		limit := crmLimits[at.task]
		stored := taskinfo.Limit{Concurrency: limit.Concurrency, Rate: limit.Rate}
		require.NoError(c.t, ledger.CheckLimit(stored, all), at)
		peak, _ := ledger.PeakLeases(all)
		require.GreaterOrEqual(c.t, peak, limit.Concurrency, at)
	}
	c.t.Logf("%d jobs, with %d expired leases", len(c.jobs), expired)
}

// auditJournal requires each job to start only after the one before it with its key has ended.
func (c *crm) auditJournal() {
	journal, err := os.ReadFile(c.journal)
	require.NoError(c.t, err)

	ended, runs := map[int]bool{}, map[string]int{}
	for line := range strings.Lines(string(journal)) {
		var event, release string
		var number int
		_, err := fmt.Sscan(line, &event, &number, &release)
		require.NoError(c.t, err)
		if event == "end" {
			ended[number] = true
			continue
		}

		runs[release]++
		for _, earlier := range c.jobs[:number] {
			if earlier.key != "" && earlier.key == c.jobs[number].key {
				require.True(c.t, ended[earlier.Number], "job %d has overtaken %d", number, earlier.Number)
			}
		}
	}
	require.Len(c.t, ended, len(c.jobs))
	require.Positive(c.t, runs["0.6.0"])
	c.t.Logf("runs by the workers' release: %v", runs)
}
