package step

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/broker/segment"
	"waggle/feature/cron"
	"waggle/feature/flow"
	"waggle/feature/job"
	"waggle/feature/task"
	"waggle/feature/timer"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/pgtest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

const normal = "shop.normal"

// fixture is one tenant's app shop on a broker. Nothing runs in the background.
type fixture struct {
	*Service
	*featuretest.Plane
	t      *testing.T
	tenant uuid.UUID
	tasks  *task.Service
	poller *poller
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	return openFixture(t, pgtest.New(t, pgtest.Finalized()).URL, nil).as(broker.DefaultTenant)
}

func openFixture(t *testing.T, url string, keys *seal.Keyring, changes ...func(*broker.Config)) *fixture {
	plane := featuretest.Open(t, url, keys, changes...)
	timers := timer.New(plane.Env, 100)
	jobs := job.New(plane.Env, timers)
	service := New(plane.Env, jobs, flow.New(plane.Env, jobs, timers), Quotas{SuspendedJobs: 10_000, Signals: 10_000})
	jobs.Timeline = service.Timeline
	return &fixture{
		Service: service, Plane: plane, t: t, tenant: broker.DefaultTenant,
		tasks:  task.New(plane.Env, jobs, timers, cron.New(plane.Env, timers, jobs, 100)),
		poller: &poller{Service: service},
	}
}

// as declares the app in a tenant, and returns the fixture for that tenant.
func (f *fixture) as(tenant uuid.UUID) *fixture {
	other := *f
	other.tenant = tenant
	f.must(f.tasks.Declare(f.t.Context(), task.Caller{Tenant: tenant}, "shop", nil))
	return &other
}

// peer returns another broker on the same database.
func (f *fixture) peer(keys *seal.Keyring) *fixture { return openFixture(f.t, f.URL, keys) }

func (f *fixture) must(_ any, err error) {
	f.t.Helper()
	require.NoError(f.t, err)
}

func (f *fixture) exec(statement string) {
	f.t.Helper()
	f.must(f.env.DB.Pool().Exec(f.t.Context(), statement))
}

func (f *fixture) count(rows string) int {
	f.t.Helper()
	count, err := pg.ReadValue[int](f.t.Context(), f.env.DB, "select count(*) from waggle."+rows)
	require.NoError(f.t, err)
	return count
}

func itemOf(payload string) broker.PushItem {
	return broker.PushItem{
		Queue: normal, Partition: "p", Payload: []byte(payload),
		Metadata: segment.Metadata{}.WithHeader([]byte(taskinfo.TaskHeader), []byte("checkout")),
	}
}

func (f *fixture) push(items ...broker.PushItem) {
	f.t.Helper()
	for _, result := range f.env.Broker.Push(f.t.Context(), f.tenant, "ana", items) {
		require.Empty(f.t, result.Cause.Reason)
	}
}

// delivered is a job that a test's worker holds.
type delivered struct {
	Holder
	id                 uuid.UUID
	payload            string
	attempt, uncounted int
	ack                broker.AckItem
}

func (f *fixture) popFrom(queue string, tasks ...string) []delivered {
	f.t.Helper()
	return f.popBatch(queue, 10_000, tasks...)
}

func (f *fixture) popBatch(queue string, batch int, tasks ...string) []delivered {
	f.t.Helper()
	request := broker.PopRequest{
		Tenant: f.tenant, Queue: queue, Group: taskinfo.Group, Batch: batch, Delivery: broker.PerKey,
	}
	if len(tasks) > 0 {
		request.Tasks = string(taskinfo.SetOf(tasks...))
	}
	answer, err := f.env.Broker.Pop(f.t.Context(), request)
	require.NoError(f.t, err)
	if answer == nil {
		return nil
	}
	defer answer.Release()

	var jobs []delivered
	for _, part := range answer.Parts {
		for i, m := range part.Messages {
			ref := jobinfo.Ref{PartitionID: part.PartitionID.String(), Offset: part.Offsets[i]}
			key := uuid.MustParse(jobinfo.FirstID(m.ID.String(), m.TransactionID, firstIDOf(m.Metadata)))
			jobs = append(jobs, delivered{
				Holder: Holder{Tenant: f.tenant, Lease: answer.Lease, Job: ref, Key: key},
				id:     m.ID, payload: string(m.Payload), attempt: part.AttemptOf(i), uncounted: part.Uncounted[i],
				ack: broker.AckItem{PartitionID: ref.PartitionID, Offset: &ref.Offset, Lease: answer.Lease.String()},
			})
		}
	}
	return jobs
}

// pop requires that exactly one job is delivered.
func (f *fixture) pop(payload string) delivered {
	f.t.Helper()
	jobs := f.popFrom(normal)
	require.Len(f.t, jobs, 1)
	require.Equal(f.t, payload, jobs[0].payload)
	return jobs[0]
}

func (f *fixture) popNothing() {
	f.t.Helper()
	require.Empty(f.t, f.popFrom(normal))
}

func (f *fixture) start(payload string) delivered {
	f.t.Helper()
	f.push(itemOf(payload))
	return f.pop(payload)
}

func (f *fixture) ack(j delivered, status broker.AckStatus, result string) {
	f.t.Helper()
	j.ack.Status, j.ack.Result, j.ack.Delay = status, result, new(time.Duration)
	if status == broker.AckCompleted || status == broker.AckDLQ {
		j.ack.Delay = nil
	}
	results := f.env.Broker.Ack(f.t.Context(), f.tenant, taskinfo.Group, []broker.AckItem{j.ack})
	require.Empty(f.t, results[0].Error)
}

func (f *fixture) store(j delivered, request Request) stepinfo.Step {
	f.t.Helper()
	step, err := f.Store(f.t.Context(), j.Holder, request)
	require.NoError(f.t, err)
	return step
}

func stepOf(name, value string) Request {
	return Request{Name: name, Kind: stepinfo.KindStep, Value: []byte(value)}
}

func signalWait(name string) Request {
	return Request{Name: name, Kind: stepinfo.KindSignal, Timeout: time.Hour}
}

func sleep(name string) Request {
	return Request{Name: name, Kind: stepinfo.KindSleep, Timeout: time.Hour}
}

func (f *fixture) suspend(j delivered, waits ...string) bool {
	f.t.Helper()
	suspended, err := f.Suspend(f.t.Context(), j.Holder, waits...)
	require.NoError(f.t, err)
	return suspended
}

// await begins a wait, and suspends the job.
func (f *fixture) await(j delivered, wait Request) {
	f.t.Helper()
	require.Equal(f.t, stepinfo.Waiting, f.store(j, wait).State)
	require.True(f.t, f.suspend(j, wait.Name))
}

func (f *fixture) send(name, value string) (duplicate bool) {
	f.t.Helper()
	duplicate, err := f.Send(f.t.Context(), f.tenant, Signal{App: "shop", Name: name, Value: []byte(value)})
	require.NoError(f.t, err)
	return duplicate
}

// follow handles this broker's hints.
func (f *fixture) follow() {
	f.t.Helper()
	for takeTurn(f.t, f.signalLanes) || takeTurn(f.t, f.flowLanes) || takeTurn(f.t, f.deadlineLanes) {
	}
}

// takeTurn reports false if the lanes are empty.
func takeTurn[K comparable, T any](t *testing.T, l *lanes[K, T]) bool {
	key, items := l.begin()
	if items != nil {
		require.NoError(t, l.turn(t.Context(), key, items))
		l.end(key)
	}
	return items != nil
}

// lead runs the first poll of a leader, and what follows from it.
func (f *fixture) lead() {
	f.t.Helper()
	f.poller = &poller{Service: f.Service}
	f.must(f.poller.poll(f.t.Context()))
	f.follow()
}

// age moves every time of steps, suspended jobs, signals and flows into the past.
func (f *fixture) age(interval string) {
	f.t.Helper()
	by := " - interval '" + interval + "'"
	f.exec("update waggle.job_step set started_at = started_at" + by + ", deadline = deadline" + by)
	f.exec("update waggle.stepped_job set check_at = check_at" + by)
	f.exec("update waggle.replay set wakes_at = wakes_at" + by)
	f.exec("update waggle.signal set stored_at = stored_at" + by)
	f.exec("update waggle.flow set ended_at = ended_at" + by)
}

func (f *fixture) name(j delivered) job.Name {
	return job.Name{Tenant: f.tenant, Queue: normal, Group: taskinfo.Group, ID: &j.id}
}

func (f *fixture) status(j delivered, want jobinfo.State) *job.Status {
	f.t.Helper()
	status, err := f.jobs.Describe(f.t.Context(), f.name(j), job.Wait{})
	require.NoError(f.t, err)
	require.Equal(f.t, want, status.State)
	return status
}

func (f *fixture) replay(scope broker.ReplayScope) {
	f.t.Helper()
	request := broker.ReplayManyRequest{Tenant: f.tenant, Queue: normal, Scope: scope}
	f.must(f.env.Broker.ReplayMany(f.t.Context(), request))
}

// background runs a loop until the test ends.
func (f *fixture) background(run func(context.Context)) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		run(f.t.Context())
	}()
	f.t.Cleanup(func() { <-ended })
}

func firstIDOf(metadata segment.Metadata) string {
	for name, value := range metadata.Headers() {
		if string(name) == jobinfo.FirstIDHeader {
			return string(value)
		}
	}
	return ""
}

// clone copies the one suspended job of a task, with a due time in SQL.
func (f *fixture) clone(task string, copies int, due string) {
	f.exec(fmt.Sprintf(`insert into waggle.replay (queue_id, partition_id, group_name, record_offset, message_id,
			transaction_id, payload, sealed, pushed_at, error, retry_count, key_hash, due_at, wakes_at, job, task,
			transaction_hash)
		select queue_id, partition_id, group_name, n, gen_random_uuid(), n, payload, sealed, pushed_at, error, 0, 0,
			%s, wakes_at, gen_random_uuid(), task, n
		from waggle.replay, generate_series(1, %d) n where task = '%s'`, due, copies, task))
}
