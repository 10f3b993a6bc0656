package step

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/feature"
	"waggle/feature/job"
	"waggle/feature/step/store"
	"waggle/feature/task"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
)

func TestASleepHoldsNothingAndUsesNoAttempt(t *testing.T) {
	f := newFixture(t)
	f.ack(f.start("1"), broker.AckFailed, "")
	j := f.pop("1")
	due := f.store(j, sleep("nap")).DueAt
	longer := sleep("nap")
	longer.Timeout *= 2
	require.Equal(t, due, f.store(j, longer).DueAt)
	require.True(t, f.suspend(j, "nap"))

	require.Zero(t, f.count("open_message"))
	require.Equal(t, 1, f.count("cursor where committed = 0"))
	require.Equal(t, due, f.peer(nil).status(j, jobinfo.Suspended).DueAt)
	f.lead()
	f.popNothing()

	f.age("1 hour")
	f.lead()
	woken := f.pop("1")
	require.Equal(t, j.id, woken.id)
	require.Equal(t, 2, woken.attempt)
	require.Zero(t, woken.uncounted)
	require.Equal(t, stepinfo.Completed, f.store(woken, sleep("nap")).State)

	f.await(woken, sleep("again"))
	f.age("1 hour")
	f.lead()
	f.ack(f.pop("1"), broker.AckCompleted, "7")
	require.Len(t, f.status(j, jobinfo.Completed).Attempts, 2)
	require.Zero(t, f.count("replay"))
}

func TestTheLeaderWakesAShortSleep(t *testing.T) {
	f := newFixture(t)
	f.background(f.Run)
	f.background(f.Service.Lead)
	j := f.start("1")
	nap := sleep("nap")
	nap.Timeout = 200 * time.Millisecond
	f.store(j, nap)
	f.suspend(j, "nap")

	testkit.Eventually(t, "the job to wake", func() bool { return len(f.popFrom(normal)) == 1 })
}

func TestASuspendedJobReleasesItsKey(t *testing.T) {
	f := newFixture(t)
	first, second := itemOf("1"), itemOf("2")
	first.Metadata = append(segment.Metadata{}.WithKey([]byte("k")), first.Metadata...)
	second.Metadata = first.Metadata
	f.push(first)
	j := f.pop("1")
	f.push(second)
	f.popNothing()

	f.await(j, signalWait("go"))
	later := f.pop("2")
	f.send("go", "")
	f.follow()
	f.popNothing()
	f.status(j, jobinfo.BehindKey)

	f.ack(later, broker.AckCompleted, "")
	f.pop("1")
}

// The test harnesses of the SDKs model this order.
func TestAWokenJobPassesTheLaterJobsOfItsKey(t *testing.T) {
	f := newFixture(t)
	first, second := itemOf("1"), itemOf("2")
	first.Metadata = append(segment.Metadata{}.WithKey([]byte("k")), first.Metadata...)
	second.Metadata = first.Metadata
	f.push(first, second)
	f.await(f.pop("1"), signalWait("go"))

	postponed := f.pop("2").ack
	postponed.Status, postponed.Delay = broker.AckRetry, new(time.Hour)
	results := f.env.Broker.Ack(t.Context(), f.tenant, "tasks", []broker.AckItem{postponed})
	require.Empty(t, results[0].Error)

	f.send("go", "")
	f.follow()
	f.pop("1")
}

func TestASuspendedJobOutlastsItsMessageAndHistory(t *testing.T) {
	f := newFixture(t)
	fenced, _ := f.Plane.Lead(t)
	unique := task.Unique{Value: "v", Message: itemOf("1")}
	submit := func(id string) bool {
		unique.Message.TransactionID, unique.Message.HasTransactionID = id, true
		submitted, err := f.tasks.Submit(t.Context(), task.Caller{Tenant: f.tenant, Subject: "ana"}, unique)
		require.NoError(t, err)
		return submitted.Duplicate
	}
	require.False(t, submit("first"))
	j := f.pop("1")
	f.await(j, sleep("nap"))

	f.exec("delete from waggle.segment")
	f.exec("update waggle.deferred_job set expires_at = now()")
	f.exec("update waggle.unique_job set check_at = now()")
	_, _, err := f.jobs.Expire(t.Context(), fenced)
	require.NoError(t, err)
	_, _, err = f.tasks.Expire(t.Context(), fenced)
	require.NoError(t, err)

	peer := f.peer(nil)
	name := job.Name{Tenant: f.tenant, Queue: normal, Group: "tasks", Partition: "p", TransactionID: new("first")}
	status, err := peer.jobs.Describe(t.Context(), name, job.Wait{})
	require.NoError(t, err)
	require.Equal(t, jobinfo.Suspended, status.State)
	require.Equal(t, "checkout", status.Details.Task)
	require.True(t, submit("second"))

	_, err = peer.jobs.CancelOwn(t.Context(), name, "ben")
	require.ErrorIs(t, err, job.ErrNotOwned)
	state, err := peer.jobs.CancelOwn(t.Context(), name, "ana")
	require.NoError(t, err)
	require.Equal(t, jobinfo.Cancelled, state)
	require.Zero(t, f.count("replay"))
}

func TestAJobThatWasCancelledIsNotSuspended(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.store(j, sleep("nap"))
	f.must(f.jobs.Cancel(t.Context(), f.name(j)))

	require.False(t, f.suspend(j, "nap"))
	f.status(j, jobinfo.Cancelled)
	require.Zero(t, f.count("replay"))
}

func TestACancellationThatMeetsASuspensionEndsTheJob(t *testing.T) {
	f := newFixture(t)
	for range 50 {
		f.push(itemOf("1"))
	}
	jobs := f.popFrom(normal)

	var requests sync.WaitGroup
	for _, j := range jobs {
		requests.Go(func() {
			f.store(j, sleep("nap"))
			var both sync.WaitGroup
			both.Go(func() { f.suspend(j, "nap") })
			state, err := f.jobs.Cancel(t.Context(), f.name(j))
			assert.NoError(t, err)
			assert.Contains(t, []jobinfo.State{jobinfo.Cancelled, jobinfo.Cancelling}, state)
			both.Wait()
		})
	}
	requests.Wait()

	require.Zero(t, f.count("replay"))
	for _, j := range jobs {
		f.status(j, jobinfo.Cancelled)
	}
}

func TestSuspendedJobsHaveAQuota(t *testing.T) {
	f := newFixture(t)
	f.await(f.start("1"), sleep("nap"))
	f.suspended = feature.NewGate(f.env, 1, func(ctx context.Context, tenant uuid.UUID) (int64, error) {
		return store.CountSuspended(ctx, f.env.DB, tenant)
	})

	j := f.start("2")
	f.store(j, sleep("nap"))
	_, err := f.Suspend(t.Context(), j.Holder, "nap")
	require.ErrorIs(t, err, errSuspendedQuota)
	f.status(j, jobinfo.Leased)

	other := f.as(uuid.New())
	other.await(other.start("1"), sleep("nap"))
}

func TestHeldJobsDoNotKeepOthersFromWaking(t *testing.T) {
	f := newFixture(t)
	const held = 10_500 // more than a group opens of ordinary replays
	f.must(f.env.Broker.ConfigureGroup(t.Context(), broker.ConfigureGroupRequest{
		Tenant: f.tenant, Queue: normal, Group: "tasks", MaxOpen: new(12_000),
	}))
	other := itemOf("2")
	other.Partition = taskinfo.Partition("ship")
	other.Metadata = segment.Metadata{}.WithHeader([]byte(taskinfo.TaskHeader), []byte("ship"))
	f.push(other)
	f.await(f.pop("2"), signalWait("go"))
	f.await(f.start("1"), sleep("nap"))

	f.clone("checkout", 2*held, "now()")
	f.send("go", "")
	f.follow()

	testkit.Eventually(t, "the other task to wake", func() bool {
		return len(f.peer(nil).popFrom(normal, "ship")) == 1
	})
	require.Positive(t, f.count("replay where due_at < 'infinity'"))
}

func TestAWokenJobWaitsForTheLimitThatItHasReleased(t *testing.T) {
	f := newFixture(t)
	f.exec(`with reloaded as (update waggle.consumer_group set generation = generation + 1)
		insert into waggle.task (queue_id, name, concurrency) select id, 'checkout', 1 from waggle.queue`)
	f.push(itemOf("1"), itemOf("2"))
	f.await(f.pop("1"), signalWait("go"))
	second := f.pop("2")

	f.send("go", "")
	f.follow()
	f.popNothing()
	f.ack(second, broker.AckCompleted, "")
	f.pop("1")
}

func TestAJobWithAnInvalidTaskNameIsSuspended(t *testing.T) {
	f := newFixture(t)
	item := itemOf("1")
	item.Metadata = segment.Metadata{}.WithHeader([]byte(taskinfo.TaskHeader), []byte("a\x00b"))
	f.push(item)
	f.await(f.pop("1"), sleep("nap"))
}
