package task

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/cron"
	"waggle/internal/testkit"
	"waggle/pg"
)

// rarely is an interval that does not end during a test.
const rarely = "@every 1000h"

func (f *fixture) declareDigest(schedule client.TaskSchedule) {
	schedule.Task, schedule.Cron = "digest", rarely
	f.must(f.Declare(f.t.Context(), ana, "shop", []client.TaskSchedule{schedule}))
}

// tickOnce makes the schedules due, and runs them until they have advanced.
func (f *fixture) tickOnce() {
	f.exec("update waggle.schedule set next_at = next_at - interval '1000 hours'")
	f.runDue()
}

func (f *fixture) runDue() {
	ctx, stop := context.WithCancel(f.t.Context())
	var running sync.WaitGroup
	running.Go(func() { f.schedules.Run(ctx) })
	testkit.Eventually(f.t, "the tick", func() bool { return f.count("schedule where next_at < now()") == 0 })
	stop()
	running.Wait()
}

// tick sends the jobs of that many ticks.
func (f *fixture) tick(times int) {
	for range times {
		f.tickOnce()
		f.fire()
	}
}

func TestATaskSkipsTicksWhileItsLastJobHasNotStarted(t *testing.T) {
	f := newFixture(t)
	f.declareDigest(client.TaskSchedule{})

	f.tickOnce()
	pending := func() string {
		id, err := pg.ReadValue[string](t.Context(), f.env.DB, "select message_id::text from waggle.timer")
		require.NoError(t, err)
		return id
	}
	first := pending()
	f.tickOnce()
	require.Equal(t, first, pending(), "the job is still a timer")

	f.fire()
	f.tick(3)
	running := f.PopTasks(t, normal, "{}")

	f.tick(2)
	returned := f.PopTasks(t, normal, "{}")
	f.AckTasks(t, broker.AckCompleted, "1", running...)

	returned[0].Sequential, returned[0].Delay = true, new(time.Hour)
	f.AckTasks(t, broker.AckRetry, "", returned...)
	f.tick(1)
	f.PopTasks(t, normal) // a worker that does not know the task has not started it

	f.must(f.env.Broker.PurgeQueue(t.Context(), ana.Tenant, normal))
	f.tick(1)
	failing := f.PopTasks(t, normal, "{}")

	failing[0].Delay = new(time.Hour)
	f.AckTasks(t, broker.AckFailed, "boom", failing...)
	f.tick(1)
	f.PopTasks(t, normal, "{}") // a retry delay holds no tick back
}

func TestATaskCanKeepEveryTick(t *testing.T) {
	f := newFixture(t)
	f.declareDigest(client.TaskSchedule{CatchUp: "all"})
	f.declareDigest(client.TaskSchedule{})
	f.tick(3)
	f.PopTasks(t, normal, "{}", "{}", "{}")

	f.declareDigest(client.TaskSchedule{CatchUp: "last"})
	f.tick(3)
	f.PopTasks(t, normal, "{}")
}

func TestAScheduleThatCannotBeDecryptedDoesNotStopAWorker(t *testing.T) {
	f := newFixture(t)
	f.declareDigest(client.TaskSchedule{})
	f.exec("update waggle.schedule set sealed = true")

	warnings, err := f.Declare(t.Context(), ana, "shop", []client.TaskSchedule{{Task: "digest", Cron: rarely}})
	require.NoError(t, err)
	require.Len(t, warnings, 1)
}

func TestOtherSchedulesOfAnAppsQueueKeepEveryTick(t *testing.T) {
	f := newFixture(t).declared()
	definition := cron.Definition{Name: "shop.other", Cron: rarely, Timezone: "UTC", CatchUp: "last"}
	definition.Message = unique("1").Message
	f.must(f.schedules.Put(t.Context(), ana.Tenant, "", definition))

	f.tick(2)
	f.PopTasks(t, normal, "1", "1")
}

func TestJobsOfATaskWithoutOverlapRunOneAtATime(t *testing.T) {
	f := newFixture(t)
	f.declareDigest(client.TaskSchedule{})
	f.declareDigest(client.TaskSchedule{NoOverlap: true})
	f.passIntervals(1)
	running := f.PopTasks(t, normal, "{}")

	for range 3 {
		f.passIntervals(1)
		f.PopTasks(t, normal)
	}
	f.AckTasks(t, broker.AckCompleted, "1", running...)
	f.retryOwed()
	f.completeOne()
	f.PopTasks(t, normal)

	f.declareDigest(client.TaskSchedule{})
	for range 2 {
		f.passIntervals(1)
		f.PopTasks(t, normal, "{}")
	}
}
