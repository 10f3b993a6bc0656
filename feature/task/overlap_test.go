package task

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/internal/testkit/suspendtest"
)

// passIntervals lets that many intervals of the schedules pass, one by one.
func (f *fixture) passIntervals(count int) {
	for range count {
		f.exec(`update waggle.schedule set last_at = last_at - interval '1000 hours',
			fired_until = fired_until - interval '1000 hours', owed_from = owed_from - interval '1000 hours'`)
		f.tick(1)
	}
}

// retryOwed brings the next attempt for a tick that was put off forward.
func (f *fixture) retryOwed() {
	f.exec("update waggle.schedule set next_at = now() where owed_from is not null and next_at is not null")
	f.runDue()
	f.fire()
}

func (f *fixture) completeOne() {
	f.t.Helper()
	f.AckTasks(f.t, broker.AckCompleted, "1", f.PopTasks(f.t, normal, "{}")...)
}

// requireSent compares the number of jobs that the schedules have sent.
func (f *fixture) requireSent(want int) {
	f.t.Helper()
	require.Equal(f.t, want, f.count("deferred_job"))
}

func TestATickWithoutOverlapWaitsForAnUnfinishedJob(t *testing.T) {
	for name, leave := range map[string]func(*fixture, []broker.AckItem) (finish func()){
		"running": func(f *fixture, job []broker.AckItem) func() {
			return func() { f.AckTasks(f.t, broker.AckCompleted, "1", job...) }
		},
		"suspended after the tick": func(f *fixture, job []broker.AckItem) func() {
			f.passIntervals(1)
			suspendtest.Sleep(f.t, f.Plane, time.Hour, job...)
			return func() {
				suspendtest.WakeAll(f.t, f.Plane)
				f.completeOne()
			}
		},
		"woken": func(f *fixture, job []broker.AckItem) func() {
			suspendtest.Sleep(f.t, f.Plane, time.Hour, job...)
			suspendtest.WakeAll(f.t, f.Plane)
			return f.completeOne
		},
		"waiting for a retry": func(f *fixture, job []broker.AckItem) func() {
			job[0].Delay = new(time.Hour)
			f.AckTasks(f.t, broker.AckFailed, "boom", job...)
			return func() { f.must(f.env.Broker.PurgeQueue(f.t.Context(), ana.Tenant, normal)) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.declareDigest(client.TaskSchedule{NoOverlap: true})
			f.passIntervals(1)
			finish := leave(f, f.PopTasks(t, normal, "{}"))

			f.passIntervals(2)
			f.retryOwed()
			f.requireSent(1)
			require.Equal(t, 1, f.count("schedule where next_at < now() + interval '1 minute'"))
			schedule, _, err := f.schedules.Get(t.Context(), ana.Tenant, "shop.digest")
			require.NoError(t, err)
			require.Zero(t, schedule.NextAt.UnixMilli()%(1000*time.Hour).Milliseconds(), "it shows a planned time")

			finish()
			f.retryOwed()
			f.completeOne()
			f.retryOwed()
			f.requireSent(2)
		})
	}
}

func TestEveryTickRunsInTurnWithoutOverlap(t *testing.T) {
	f := newFixture(t)
	f.declareDigest(client.TaskSchedule{NoOverlap: true, CatchUp: "all"})
	f.passIntervals(3)

	for sent := 1; sent <= 3; sent++ {
		suspendtest.Sleep(t, f.Plane, time.Hour, f.PopTasks(t, normal, "{}")...)
		f.retryOwed()
		f.requireSent(sent)

		suspendtest.WakeAll(t, f.Plane)
		f.completeOne()
		f.retryOwed()
	}
	f.requireSent(3)
}

func TestATaskWithoutOverlapRunsOnceAfterItsWorkersWereDown(t *testing.T) {
	f := newFixture(t)
	f.declareDigest(client.TaskSchedule{NoOverlap: true})
	f.passIntervals(3)

	f.completeOne()
	f.retryOwed()
	f.requireSent(1)
}

func TestATickWithoutOverlapWaitsForAnySuspendedJobOfItsSchedule(t *testing.T) {
	f := newFixture(t)
	f.declareDigest(client.TaskSchedule{NoOverlap: true})
	f.must(f.schedules.RunNow(t.Context(), ana.Tenant, "", "shop.digest"))
	f.fire()
	suspendtest.Sleep(t, f.Plane, time.Hour, f.PopTasks(t, normal, "{}")...)

	f.passIntervals(1)
	f.requireSent(1)

	f.exec("update waggle.replay set transaction_id = 'schedule:another:' || transaction_id")
	f.retryOwed()
	f.requireSent(2)
}

func TestATickWithoutOverlapWaitsForAJobOfTheFormerPriority(t *testing.T) {
	f := newFixture(t)
	f.declareDigest(client.TaskSchedule{NoOverlap: true})
	f.passIntervals(1)
	running := f.PopTasks(t, normal, "{}")
	f.passIntervals(1)

	f.declareDigest(client.TaskSchedule{NoOverlap: true, Priority: "high"})
	f.retryOwed()
	f.PopTasks(t, "shop.high")

	f.AckTasks(t, broker.AckCompleted, "1", running...)
	f.retryOwed()
	f.PopTasks(t, "shop.high", "{}")
}
