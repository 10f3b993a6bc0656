package broker

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker/segment"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit/wiretap"
	"waggle/pg/pgtest"
)

const appQueue = "shop.normal"

// app drives the group of an app's queue on two brokers, which poll and hear of each other only when the test says so.
type app struct{ *tapped }

func newApp(t *testing.T) *app {
	t.Parallel()
	bundle := newBundleIn(t, pgtest.New(t, pgtest.Finalized()), 0)
	a := &app{&tapped{jobs: &jobs{testBundle: bundle, mode: PerKey}, wakes: &heldWakes{}}}
	a.tap = wiretap.New(t, a.database.URL)
	meshed := func(c *Config) { c.Hints, c.WakePushed = a.wakes, a.wakes.add }
	for range 2 {
		a.stopPeriodicPolls(a.addAt(a.tap.URL(), quiet, meshed))
	}
	a.readSchemaVersion()
	a.declare(DefaultTenant)
	return a
}

func (a *app) declare(tenant uuid.UUID) {
	request := ConfigureGroupRequest{Tenant: tenant, Queue: appQueue, Group: taskinfo.Group, SubscriptionMode: "all"}
	request.Delivery = new(PerKey)
	_, err := a.brokers[0].ConfigureGroup(a.t.Context(), request)
	require.NoError(a.t, err)
}

// setRule stores columns of a task of the default tenant.
func (a *app) setRule(task, columns string) {
	a.run(fmt.Sprintf(`
		insert into waggle.task (queue_id, name) select id, '%s' from waggle.queue where tenant = '%s'
		on conflict do nothing;
		update waggle.task set %s where name = '%[1]s';
		update waggle.consumer_group set generation = generation + 1`, task, DefaultTenant, columns))
}

// submit sends a job, whose argument n counts from 0.
func (a *app) submit(broker int, partition, task string) {
	a.submitAs(DefaultTenant, broker, partition, task)
}

func (a *app) submitAs(tenant uuid.UUID, broker int, partition, task string) {
	job := item(appQueue, partition, a.pushed)
	job.Metadata = segment.Metadata(nil).WithHeader([]byte(taskinfo.TaskHeader), []byte(task))
	a.pushed++
	require.Equal(a.t, Queued, a.brokers[broker].Push(a.t.Context(), tenant, "", []PushItem{job})[0].Status)
}

func (a *app) popOf(tasks ...string) PopRequest {
	request := a.request(10)
	request.Queue, request.Group, request.Tasks = appQueue, taskinfo.Group, string(taskinfo.SetOf(tasks...))
	return request
}

// idle starts a worker's long poll, and returns once its claims have ended.
func (a *app) idle(broker int, tasks ...string) <-chan *PopAnswer {
	request := a.popOf(tasks...)
	request.Wait = true
	b, answered := a.brokers[broker], make(chan *PopAnswer, 1)
	parked := b.Parked()
	go func() {
		answer, _ := b.Pop(a.t.Context(), request)
		answered <- answer
	}()

	a.testBundle.await("the pop to wait", func() bool { return b.Parked() > parked || len(answered) > 0 })
	a.rest()
	return answered
}

func (a *app) receives(worker <-chan *PopAnswer, want ...int) *PopAnswer {
	a.t.Helper()
	select {
	case answer := <-worker:
		require.Equal(a.t, numbered(want...), payloads(answer))
		return answer
	case <-time.After(hangLimit):
		require.FailNow(a.t, "the worker was not woken")
		return nil
	}
}

func (a *app) complete(broker int, answer *PopAnswer) {
	a.ackAll(a.brokers[broker], taskinfo.Group, answer)
}

// relay passes the wakes so far to one broker.
func (a *app) relay(to int) {
	a.rest()
	for _, wake := range a.wakes.take() {
		a.brokers[to].HandlePushWake(wake)
	}
}

// warm lets a job of the task pass through its partition, and caches the group on both brokers.
func (a *app) warm(task string) {
	a.submit(0, taskinfo.Partition(task), task)
	a.complete(0, a.takeWith(0, a.popOf(task), a.pushed-1))
	a.takeWith(1, a.popOf(task))
	a.takeWith(0, a.popOf(task))
	a.wakes.take()
}

func TestAnEmptyClaimOfOtherTasksLosesNoWake(t *testing.T) {
	t.Parallel()
	for _, partition := range []string{"shared", taskinfo.Partition("python")} {
		for pusher := range 2 {
			for worker := range 2 {
				t.Run(fmt.Sprint(partition, pusher, worker), func(t *testing.T) {
					a := newApp(t)
					a.warm("python")
					node := a.idle(0, "node")
					python := a.idle(worker, "python")

					a.submit(pusher, partition, "python")
					a.relay(1 - pusher)
					a.relay(1)
					require.Equal(t, 1, a.receives(python, 1).Parts[0].AttemptOf(0))
					require.Empty(t, node)
				})
			}
		}
	}
}

func TestAWorkerThatComesBackFindsTheJobsThatOthersHaveLeft(t *testing.T) {
	a := newApp(t)
	a.warm("python")
	node := a.idle(0, "node")

	a.submit(0, taskinfo.Partition("python"), "python")
	a.submit(0, "shared", "python")
	a.rest()
	require.Equal(t, 1, a.rows(), "only the shared partition is read")
	require.Len(t, payloads(<-a.idle(0, "python")), 2)
	require.Empty(t, node)
}

func TestAJobBesideHeldOnesIsClaimedWithItsPush(t *testing.T) {
	a := newApp(t)
	a.setRule("paused", "paused = true")
	a.setRule("limited", "concurrency = 1")
	a.setRule("slow", "rate_per_second = 0.001")
	for _, task := range []string{"paused", "limited", "limited", "slow", "slow", "unknown"} {
		a.submit(0, taskinfo.Partition(task), task)
	}
	known := []string{"paused", "limited", "slow", "free"}
	require.Len(t, payloads(a.pop(a.brokers[0], a.popOf(known...))), 2)
	a.warm("free")
	a.idle(0, "node")

	worker := a.idle(0, known...)
	a.trips()
	a.submit(0, taskinfo.Partition("free"), "free")
	a.receives(worker, a.pushed-1)
	require.Len(t, a.trips(), 2)
	require.Equal(t, 1, a.number("select count(*) from waggle.open_message where task = 'free'"))

	worker = a.idle(0, known...)
	a.wakes.take()
	a.submit(1, taskinfo.Partition("free"), "free")
	a.trips()
	a.relay(0)
	a.receives(worker, a.pushed-1)
	require.Len(t, a.trips(), 1, "through a peer")
}

func TestAJobInAnotherTasksPartitionKeepsItsOwnRules(t *testing.T) {
	a := newApp(t)
	a.setRule("paused", "paused = true")
	a.warm("free")

	worker := a.idle(0, "free", "paused")
	a.submit(0, taskinfo.Partition("free"), "paused")
	a.stillWaits(0)
	a.wakes.take()
	a.submit(1, taskinfo.Partition("free"), "paused")
	a.relay(0)
	a.stillWaits(0)
	require.Zero(t, a.number("select count(*) from waggle.open_message where leased or task <> 'paused'"))

	a.submit(0, taskinfo.Partition("free"), "free")
	a.receives(worker, 3)
}

func TestTheEndOfALeaseWakesAWorkerOnAnyBroker(t *testing.T) {
	t.Parallel()
	for _, partition := range []string{"shared", taskinfo.Partition("render")} {
		for _, way := range []string{"same broker", "wake", "poll"} {
			t.Run(partition+" "+way, func(t *testing.T) {
				a := newApp(t)
				a.setRule("render", "concurrency = 1")
				a.submit(0, partition, "render")
				running := a.takeWith(0, a.popOf(), 0)

				worker := a.idle(1, "render")
				a.submit(1, partition, "render")
				a.stillWaits(1)
				a.wakes.take()

				switch way {
				case "same broker":
					a.complete(1, running)
				case "wake":
					a.complete(0, running)
					a.testBundle.await("a wake", func() bool {
						a.relay(1)
						return len(worker) > 0
					})
				case "poll":
					a.complete(0, running)
					a.poll()
				}
				a.receives(worker, 1)
			})
		}
	}
}

func TestARateHoldsOverBrokersAndReloadsAndWakesItsWorker(t *testing.T) {
	a := newApp(t)
	a.setRule("sync", "rate_per_second = 0.001")
	a.takeWith(1, a.popOf("sync"))
	for range 3 {
		a.submit(0, taskinfo.Partition("sync"), "sync")
	}

	a.complete(0, a.takeWith(0, a.popOf("sync"), 0))
	a.takeWith(1, a.popOf("sync"))
	a.setRule("other", "paused = true")
	a.takeWith(0, a.popOf("sync"))

	a.setRule("sync", "rate_per_second = 1")
	a.poll()
	a.complete(1, a.receives(a.idle(1, "sync"), 1))
	a.receives(a.idle(1, "sync"), 2)
	require.Zero(t, a.number(`select count(*) from waggle.task_rate a, waggle.task_rate b
		where b.version > a.version and b.taken_at < a.taken_at + interval '999 ms'`))
}

func TestALimitByAnArgumentIsStoredAsHashes(t *testing.T) {
	a := newApp(t)
	a.setRule("sync", "concurrency = 1, rate_per_second = 100, limit_by = 'n'")
	a.submit(0, "shared", "sync")
	a.submit(0, "shared", "sync")
	a.brokers[0].Push(t.Context(), DefaultTenant, "", []PushItem{{
		Queue: appQueue, Partition: "shared", Payload: []byte(`{"n":0}`),
		Metadata: segment.Metadata(nil).WithHeader([]byte(taskinfo.TaskHeader), []byte("sync")),
	}})

	running := a.takeWith(0, a.popOf("sync"), 0, 1)
	a.takeWith(1, a.popOf("sync"))
	require.Equal(t, 2, a.number("select count(distinct task_value) from waggle.open_message"))
	a.complete(1, running)
	a.takeWith(0, a.popOf("sync"), 0)
}

func TestTheRulesOfATaskBelongToItsTenant(t *testing.T) {
	a := newApp(t)
	other := uuid.New()
	a.declare(other)
	a.setRule("render", "paused = true")
	a.submit(0, "shared", "render")
	a.submitAs(other, 0, "shared", "render")

	request := a.popOf("render")
	a.takeWith(0, request)
	request.Tenant = other
	a.takeWith(0, request, 1)
}

func TestOtherGroupsOfAnAppsQueueAreNotRouted(t *testing.T) {
	a := newApp(t)
	a.setRule("render", "paused = true")
	a.submit(0, taskinfo.Partition("render"), "render")

	request := a.popOf("other")
	request.Group, request.SubscriptionMode = "audit", "all"
	a.takeWith(0, request, 0)
	require.Zero(t, a.number("select count(task) from waggle.open_message"))
}

func TestAReservedJobThatItsRateHoldsWakesThePeers(t *testing.T) {
	a := newApp(t)
	a.setRule("python", "rate_per_second = 1")
	a.submit(0, "shared", "python")
	a.complete(1, a.takeWith(1, a.popOf("python"), 0))
	a.idle(0, "node")
	python := a.idle(1, "python")
	a.wakes.take()

	a.submit(0, "shared", "python")
	a.testBundle.await("a wake", func() bool {
		a.relay(1)
		return len(python) > 0
	})
	a.receives(python, 1)
}
