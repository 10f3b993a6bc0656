package task

import (
	"context"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/feature/cron"
	cronstore "waggle/feature/cron/store"
	"waggle/feature/taskregistry"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit/featuretest"
)

// worker is a process of the app shop, which has only the consume grant once the schedule exists.
type worker struct {
	f            *fixture
	ctx          context.Context
	registration taskregistry.Registration
	declared     taskinfo.Set
}

// The values of scheduleDigests.
var withCron, withoutCron, unstated = taskinfo.SetOf("digest"), taskinfo.Set("------"), taskinfo.Set("")

func (f *fixture) newWorker(task string, declared taskinfo.Set) *worker {
	registration := taskregistry.Registration{
		Tenant: ana.Tenant, App: "shop", Worker: uuid.NewString(), Tasks: map[string]taskinfo.Limits{task: nil},
	}
	ctx := featuretest.Granted(f.t, "consume:shop.*")
	return &worker{f: f, ctx: ctx, registration: registration, declared: declared}
}

func (f *fixture) startWorker(task string, declared taskinfo.Set) *worker {
	if declared == withCron {
		f.declareDigest(client.TaskSchedule{})
	}
	return f.newWorker(task, declared).send(false, false)
}

func (w *worker) send(renew, stopped bool) *worker {
	w.registration.Renew, w.registration.Stopped = renew, stopped
	w.f.must(w.f.Register(w.ctx, w.registration, w.declared))
	return w
}

func (w *worker) renew() { w.send(true, false) }

func (w *worker) stop() { w.send(true, true) }

// goSilent makes the last request of the worker two minutes old.
func (w *worker) goSilent() {
	w.f.exec("update waggle.task_worker set seen_at = seen_at - interval '2 minutes' where worker = '" +
		w.registration.Worker + "'")
}

func (f *fixture) digest() *cron.Schedule {
	schedule, _, err := f.schedules.Get(f.t.Context(), ana.Tenant, "shop.digest")
	require.NoError(f.t, err)
	return schedule
}

func (f *fixture) requireActive() {
	f.t.Helper()
	require.NotNil(f.t, f.digest().NextAt)
	require.Empty(f.t, f.digest().Hold.Reason)
}

func (f *fixture) requirePaused(reason cronstore.PauseReason) {
	f.t.Helper()
	require.Nil(f.t, f.digest().NextAt)
	require.Equal(f.t, reason, f.digest().Hold.Reason)
}

// put is an operator's request.
func (f *fixture) put(paused, keepPause bool) {
	definition := definitionOf("shop", client.TaskSchedule{Task: "digest", Cron: rarely, Priority: "normal"}).Definition
	definition.Paused, definition.KeepPause = paused, keepPause
	f.must(f.schedules.Put(f.t.Context(), ana.Tenant, "", definition))
}

// removeCron deploys the task without its schedule, and returns the new worker.
func (f *fixture) removeCron() *worker {
	f.startWorker("digest", withCron).stop()
	next := f.startWorker("digest", withoutCron)
	f.requirePaused(cronstore.CronRemoved)
	return next
}

func TestAScheduleFollowsARollingDeployAndItsRollback(t *testing.T) {
	f := newFixture(t)
	first, second := f.startWorker("digest", withCron), f.startWorker("digest", withCron)
	next := f.startWorker("digest", withoutCron)
	first.stop()
	next.renew()
	f.requireActive()

	second.stop()
	f.requirePaused(cronstore.CronRemoved)

	back := f.startWorker("digest", withCron)
	next.renew()
	f.requireActive()

	back.goSilent()
	next.renew()
	f.requirePaused(cronstore.CronRemoved)
	back.renew()
	f.requireActive()
}

func TestAnOutageOfAllWorkersPausesNothing(t *testing.T) {
	f := newFixture(t)
	owner, other := f.startWorker("digest", withCron), f.startWorker("resize", withoutCron)
	third := f.startWorker("resize", withoutCron)

	for _, w := range []*worker{owner, other, third} {
		w.goSilent()
	}
	other.renew()
	third.renew()
	f.requireActive()

	owner.renew()
	owner.stop()
	other.renew()
	other.stop()
	third.stop()
	f.requireActive()

	owner.goSilent()
	f.startWorker("resize", withoutCron)
	f.requireActive()
}

func TestTheScheduleOfARemovedTaskIsPaused(t *testing.T) {
	f := newFixture(t)
	old, next := f.startWorker("digest", withCron), f.startWorker("resize", withoutCron)
	old.stop()
	old.goSilent()

	next.renew()
	f.requirePaused(cronstore.NoWorker)
}

func TestAResumedScheduleCatchesUpUnlessItsTaskRanWithoutIt(t *testing.T) {
	for name, c := range map[string]struct {
		task, catchUp string
		jobs          int
	}{
		"its worker was down": {"resize", "last", 1}, "with every tick": {"resize", "all", 3},
		"with no tick": {"resize", "none", 0}, "the option was removed": {"digest", "all", 0},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.declareDigest(client.TaskSchedule{CatchUp: c.catchUp})
			owner, other := f.startWorker("digest", withCron), f.startWorker(c.task, withoutCron)
			owner.goSilent()
			other.renew()
			f.exec("update waggle.schedule set owed_from = owed_from - interval '3000 hours'")

			f.startWorker("digest", withCron)
			f.retryOwed()
			f.requireSent(c.jobs)
			f.requireActive()
		})
	}
}

func TestAnOperatorsPauseOutlastsDeploys(t *testing.T) {
	f := newFixture(t)
	f.removeCron()
	f.put(false, true)
	f.requirePaused(cronstore.CronRemoved)

	f.put(true, false)
	back := f.startWorker("digest", withCron)
	f.requirePaused("")

	back.stop()
	f.startWorker("digest", withCron).renew()
	f.requirePaused("")
}

func TestAnOperatorCanResumeAScheduleAgainstItsWorkers(t *testing.T) {
	f := newFixture(t)
	next := f.removeCron()

	f.put(false, false)
	next.renew()
	f.requireActive()
}

func TestAScheduleThatNoWorkerHasDeclaredIsLeftAlone(t *testing.T) {
	f := newFixture(t).declared()
	f.put(false, false)

	f.startWorker("digest", withoutCron).renew()
	f.requireActive()
}

func TestAnOlderWorkerMayDeclareAnySchedule(t *testing.T) {
	f := newFixture(t)
	old, older := f.startWorker("digest", withCron), f.startWorker("resize", unstated)
	next := f.startWorker("digest", withoutCron)
	old.stop()
	f.requireActive()

	f.exec(`insert into waggle.group_worker select id, 1, now(), now(), now() + interval '1 hour', 'tasks',
		'unregistered', '', '', '' from waggle.queue`)
	older.stop()
	next.renew()
	f.requireActive()

	f.exec("delete from waggle.group_worker")
	next.renew()
	f.requirePaused(cronstore.CronRemoved)

	schedules := []client.TaskSchedule{{Task: "digest", Cron: rarely}}
	f.must(f.Declare(featuretest.Granted(t, "produce:shop.*"), ana, "shop", schedules))
	f.requirePaused(cronstore.CronRemoved)

	f.must(f.Declare(next.ctx, ana, "shop", schedules))
	next.renew()
	f.requireActive()
}

func TestAWorkerAffectsOnlyTheSchedulesOfItsTenantAndQueues(t *testing.T) {
	f := newFixture(t)
	f.startWorker("digest", withCron).goSilent()
	stranger := Caller{Tenant: uuid.New()}
	f.must(f.Declare(t.Context(), stranger, "shop", nil))
	startOthers := func(declared taskinfo.Set) (limited *worker) {
		foreign := f.newWorker("digest", declared)
		foreign.registration.Tenant = stranger.Tenant
		foreign.send(false, false).renew()

		limited = f.newWorker("digest", declared)
		limited.ctx = featuretest.Granted(t, "consume:shop.low")
		limited.send(false, false).renew()
		return limited
	}

	startOthers(withoutCron)
	f.requireActive()

	next := f.startWorker("digest", withoutCron)
	startOthers(withCron).stop()
	f.requirePaused(cronstore.CronRemoved)

	f.startWorker("digest", withCron).stop()
	next.renew()
	f.requirePaused(cronstore.CronRemoved)
}
