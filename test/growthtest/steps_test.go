package growthtest_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/testkit"
)

const stepQueue = "app.normal"

// stepApp drives jobs through the routes of steps, as a worker does.
type stepApp struct {
	*site
	t *testing.T
	c *client.Client
}

func newStepApp(t *testing.T) stepApp {
	s := newSite(t, usualScale)
	s.start(t, 1, "WAGGLE_METRICS_FLUSH=1h")
	_, err := s.clients[0].DeclareApp(t.Context(), "app")
	require.NoError(t, err)
	return stepApp{site: s, t: t, c: s.clients[0]}
}

// lease waits for that many jobs.
func (a stepApp) lease(queue string, count int) (jobs []client.Message) {
	for len(jobs) < count {
		popped, err := a.c.Pop(a.t.Context(), client.PopRequest{
			Queue: queue, Group: "tasks", Delivery: client.PerKey, Batch: count - len(jobs), Lease: time.Hour,
			Wait: true,
		})
		require.NoError(a.t, err)
		require.NotNil(a.t, popped, "%d of %d jobs have come", len(jobs), count)
		jobs = append(jobs, popped.Messages...)
	}
	return jobs
}

// begin submits and leases jobs.
func (a stepApp) begin(count int) []client.Message {
	items := make([]client.Item, count)
	for i := range items {
		items[i] = client.Item{
			Queue: stepQueue, Headers: map[string]string{"waggle-task": "t"}, Payload: json.RawMessage("{}"),
		}
	}
	_, err := a.c.Push(a.t.Context(), items)
	require.NoError(a.t, err)
	return a.lease(stepQueue, count)
}

func (a stepApp) complete(jobs []client.Message) {
	var acks []client.Ack
	for _, job := range jobs {
		acks = append(acks, job.Ack())
	}
	_, err := a.c.AckEach(a.t.Context(), "tasks", acks)
	require.NoError(a.t, err)
}

func stepOf(job client.Message, name string) client.StepRef {
	place := client.JobPlace{PartitionID: job.PartitionID, Offset: job.Offset}
	return client.StepRef{JobPlace: place, LeaseID: job.LeaseID, IdempotencyKey: job.ID, Name: name}
}

// each works on up to 16 jobs at a time.
func (a stepApp) each(jobs []client.Message, work func(client.Message) error) {
	var workers errgroup.Group
	workers.SetLimit(16)
	for _, job := range jobs {
		workers.Go(func() error { return work(job) })
	}
	require.NoError(a.t, workers.Wait())
}

// store stores a step or a wait for each job, and requires its state.
func (a stepApp) store(jobs []client.Message, request client.StepRequest, name string, want stepinfo.State) {
	a.each(jobs, func(job client.Message) error {
		own := request
		own.StepRef = stepOf(job, name)
		step, err := a.c.StoreStep(a.t.Context(), stepQueue, own)
		if err == nil && step.State != want {
			return fmt.Errorf("%s is %s", name, step.State)
		}
		return err
	})
}

func (a stepApp) suspend(jobs []client.Message, name string) {
	a.each(jobs, func(job client.Message) error {
		_, err := a.c.SuspendJob(a.t.Context(), stepQueue, stepOf(job, name))
		return err
	})
}

// awaitSignal suspends the jobs, sends their signal, and leases them again.
func (a stepApp) awaitSignal(jobs []client.Message) []client.Message {
	name, wait := uuid.NewString(), client.StepRequest{Kind: stepinfo.KindSignal}
	a.store(jobs, wait, name, stepinfo.Waiting)
	a.suspend(jobs, name)
	_, err := a.c.Signal(a.t.Context(), "app", name, nil)
	require.NoError(a.t, err)

	woken := a.lease(stepQueue, len(jobs))
	a.store(woken, wait, name, stepinfo.Completed)
	return woken
}

// sleep suspends the jobs, lets their time pass, and leases them again.
func (a stepApp) sleep(jobs []client.Message) []client.Message {
	wait := client.StepRequest{Kind: stepinfo.KindSleep}
	a.store(jobs, wait, "nap", stepinfo.Waiting)
	a.suspend(jobs, "nap")

	var keys []string
	for _, job := range jobs {
		keys = append(keys, job.ID)
	}
	a.exec(a.t, `with steps as (
			update waggle.job_step set deadline = now()
			where queue_id = (select id from waggle.queue where name = $2) and job = any ($1::uuid[]) and name = 'nap')
		update waggle.replay set wakes_at = now() where job = any ($1::uuid[])`, keys, stepQueue)

	woken := a.lease(stepQueue, len(jobs))
	a.store(woken, wait, "nap", stepinfo.Completed)
	return woken
}

// submitChild suspends the job until its child has completed.
func (a stepApp) submitChild(job client.Message) client.StepRequest {
	wait := client.StepRequest{StepRef: stepOf(job, "child"), Kind: stepinfo.KindRun}
	step, err := a.c.StoreStep(a.t.Context(), stepQueue, wait)
	require.NoError(a.t, err)

	plan := stagesOf("app.high", 1)
	plan.ID, plan.Awaited = step.Flow, true
	_, _, err = a.c.SubmitFlow(a.t.Context(), plan)
	require.NoError(a.t, err)
	a.suspend([]client.Message{job}, "child")
	return wait
}

// runChild completes the job's child, and leases the job again.
func (a stepApp) runChild(job client.Message) []client.Message {
	wait := a.submitChild(job)
	a.complete(a.lease("app.high", 1))
	woken := a.lease(stepQueue, 1)
	a.store(woken, wait, "child", stepinfo.Completed)
	return woken
}

// cancelParent cancels a job that waits for a running child, and waits until the cancellation has reached that.
func (a stepApp) cancelParent() {
	job := a.begin(1)[0]
	a.submitChild(job)
	child := a.lease("app.high", 1)

	_, err := a.c.CancelJob(a.t.Context(), client.JobRef{Queue: stepQueue, Group: "tasks", ID: job.ID})
	require.NoError(a.t, err)
	testkit.Eventually(a.t, "the child is cancelled", func() bool {
		request := client.StepRequest{StepRef: stepOf(child[0], "step"), Kind: stepinfo.KindStep}
		_, err := a.c.StoreStep(a.t.Context(), "app.high", request)
		return err != nil
	})
	a.complete(child)
}

// useBatch reads the job's steps, and stores another.
func (a stepApp) useBatch(job client.Message) {
	step, err := json.Marshal(client.StepRequest{StepRef: stepOf(job, "batched"), Kind: stepinfo.KindStep})
	require.NoError(a.t, err)

	body := fmt.Sprintf(`{"reads":[{"queue":%q,"idempotencyKey":%q}],"steps":[%s]}`, stepQueue, job.ID, step)
	response := testkit.Call(a.t, http.MethodPost, a.brokers[0].URL+"/api/v1/tasks/steps/batch", body)
	require.Contains(a.t, response.Body, `"charge"`)
	require.Contains(a.t, response.Body, `"steps":[{"name":"batched"`)
}

// restart dead-letters the job, replays it without its steps, and leases it again.
func (a stepApp) restart(job client.Message) []client.Message {
	ack := job.Ack()
	ack.Status = client.DeadLetter
	_, err := a.c.Ack(a.t.Context(), "tasks", ack)
	require.NoError(a.t, err)

	_, err = a.c.ReplayDeadLetters(a.t.Context(), client.ReplayManyRequest{Queue: stepQueue, Restart: true})
	require.NoError(a.t, err)
	return a.lease(stepQueue, 1)
}

// useSteps takes jobs through every route and every kind of wait, one after the other.
func (a stepApp) useSteps() {
	for range 8 {
		jobs := a.begin(1)
		a.store(jobs, client.StepRequest{Kind: stepinfo.KindStep}, "charge", stepinfo.Completed)
		jobs = a.sleep(a.awaitSignal(jobs))
		jobs = a.runChild(jobs[0])

		steps, err := a.c.JobSteps(a.t.Context(), stepQueue, jobs[0].ID)
		require.NoError(a.t, err)
		require.Len(a.t, steps, 4)

		a.useBatch(jobs[0])
		a.complete(a.restart(jobs[0]))
		a.cancelParent()
		a.useWorkflow()
	}
}

// costOfSteps is that of one call of each statement, because the leader's loops run more or less often meanwhile.
func (a stepApp) costOfSteps() cost {
	a.useSteps()
	return perCall(a.measure(a.t, a.useSteps))
}

// copySleeper gives the first suspended job the copies $1 to $2, each with steps, a message and an unrelated signal.
const copySleeper = `
	with copies as materialized (select gen_random_uuid() as job, n from generate_series($1::int, $2::int) n),
	sleeper as materialized (select * from waggle.replay where due_at = 'infinity' order by id limit 1),
	jobs as (
		insert into waggle.stepped_job (queue_id, partition_id, record_offset, check_at, job, steps, bytes)
		select r.queue_id, r.partition_id, 1e9 + c.n, now() + interval '1 day', c.job, 1, 0 from sleeper r, copies c),
	steps as (
		insert into waggle.job_step (queue_id, job, name, ordinal, kind, state, awaits, sealed, body, started_at,
			deadline)
		select r.queue_id, c.job, c.n, 1, 'signal', 'waiting', c.n, false, '', now(), r.wakes_at
		from sleeper r, copies c),
	mailboxes as (
		insert into waggle.job_mailbox (queue_id, job, check_at, sent, unread, bytes)
		select r.queue_id, c.job, now() + interval '1 day', 1, 1, 1 from sleeper r, copies c),
	messages as (
		insert into waggle.job_message (queue_id, job, id, number, topic, stored_at, size, sealed, body)
		select r.queue_id, c.job, '1', 1, 't', now(), 1, false, '1' from sleeper r, copies c),
	signals as (
		insert into waggle.signal (tenant, app, name, stored_at, pending, sealed, request, size, body)
		select q.tenant, 'app', c.job, now(), false, false, '', 1, '1'
		from sleeper r join waggle.queue q on q.id = r.queue_id, copies c)
	insert into waggle.replay (queue_id, partition_id, group_name, record_offset, message_id, transaction_id, payload,
		sealed, pushed_at, error, retry_count, key_hash, due_at, job, task, transaction_hash, wakes_at)
	select r.queue_id, r.partition_id, r.group_name, 1e9 + c.n, c.job, c.n, r.payload, false, r.pushed_at, r.error, 0,
		0, r.due_at, c.job, r.task, c.n, r.wakes_at
	from sleeper r, copies c`

// sleeperReads are the operations that read the table of replays for a queue, a tenant or the installation.
var sleeperReads = []operation{
	{do: "waggle group list", shows: "tasks"},
	{do: "waggle group lagging"},
	{do: "waggle group describe tasks", shows: stepQueue},
	{do: "waggle queue list", shows: stepQueue},
	{do: "waggle task list app"},
	{do: "waggle job list --app app --state queued"},
	{do: "waggle job list --app app --state suspended --limit 10", shows: "suspended"},
	{do: "waggle doctor", ends: 1},
	{do: "GET /metrics/prometheus"},
	{do: "GET /ui/queue?queue=" + stepQueue},
	{do: "GET /ui/tasks"},
	{do: "GET status/backlog?app=app"},
	{do: "GET status/delivery?group=tasks&queue=" + stepQueue, shows: "suspendedJobs"},
	{do: "GET consumer-groups/tasks/queues/" + stepQueue + "/messages"},
}

// taskCounts is the one exception. For the list and the gauges of tasks, it reads up to 100,000 jobs of a queue.
const taskCounts, maxTaskCountPages = "count_suspended", 6000

func TestSuspendedJobsCostNothing(t *testing.T) {
	t.Parallel()
	a := newStepApp(t)
	sleeper := a.begin(1)
	a.store(sleeper, client.StepRequest{Kind: stepinfo.KindSleep}, "long", stepinfo.Waiting)
	a.suspend(sleeper, "long")

	// Some reads count or list up to a thousand.
	measureWith := func(first, last int) map[string]cost {
		a.exec(t, copySleeper, first, last)
		a.exec(t, "vacuum analyze waggle.replay, waggle.stepped_job, waggle.job_step, waggle.signal")
		a.exec(t, "vacuum analyze waggle.job_mailbox, waggle.job_message")

		costs := map[string]cost{"steps": a.costOfSteps()}
		costs["idle"] = perCall(a.measure(t, func() { testkit.Pace(6 * time.Second) }))
		o := &operator{site: a.site}
		for _, op := range sleeperReads {
			costs[op.do] = withoutPeriodic(perCall(o.cost(t, op)))
		}
		return costs
	}

	few, many := measureWith(1, 2000), measureWith(2001, 200_000)
	for name, baseline := range few {
		t.Run(name, func(t *testing.T) {
			require.LessOrEqual(t, many[name][taskCounts].pages, maxTaskCountPages)
			delete(baseline, taskCounts)
			requireEachWithin(t, 2, baseline, many[name])
		})
	}
}

func TestStepsUnderASnapshot(t *testing.T) {
	t.Parallel()
	a := newStepApp(t)
	baseline := a.costOfSteps()

	a.holdSnapshot(t)
	for range 10 {
		a.complete(a.sleep(a.awaitSignal(a.begin(500))))
	}
	a.exec(t, "analyze waggle.replay, waggle.stepped_job, waggle.job_step, waggle.signal")
	a.useSteps() // the leader's poll advances its bound only now and then

	// Once a minute, a group searches its replays from the start. That falls into at most one of two measurements.
	requireEachWithin(t, 3, baseline, cheaperOf(a.costOfSteps(), a.costOfSteps()))
}

// cheaperOf returns the lower cost of each statement.
func cheaperOf(first, second cost) cost {
	cheaper := maps.Clone(first)
	for name, used := range second {
		if other, found := first[name]; !found || used.pages < other.pages {
			cheaper[name] = used
		}
	}
	return cheaper
}

func withoutPeriodic(c cost) cost {
	for _, name := range periodic {
		delete(c, name)
	}
	return c
}

// requireEachWithin is requireWithin for each statement that both have, so that a large one hides no other.
func requireEachWithin(t *testing.T, factor int, baseline, measured cost) {
	t.Helper()
	for name, before := range baseline {
		if after := measured[name]; after.pages > factor*before.pages+noisePages {
			t.Errorf("%s: %d pages against %d", name, after.pages, before.pages)
		}
	}
	t.Logf("%d pages against %d:\n%s", measured.pages(), baseline.pages(), measured)
}
