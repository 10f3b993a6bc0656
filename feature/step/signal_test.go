package step

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature"
	"waggle/feature/step/store"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
)

func TestASignalReachesAWaitAtAnyMoment(t *testing.T) {
	f := newFixture(t)
	f.send("before", "1")
	f.follow()
	j := f.start("1")
	require.Equal(t, "1", string(f.store(j, signalWait("before")).Value))

	f.store(j, signalWait("between"))
	f.send("between", "2")
	f.follow()
	require.False(t, f.suspend(j, "between"))
	j = f.pop("1")
	require.Equal(t, "2", string(f.store(j, signalWait("between")).Value))

	f.await(j, signalWait("after"))
	f.send("other", "0")
	f.follow()
	f.popNothing()
	f.send("after", "")
	f.follow()
	j = f.pop("1")
	require.Equal(t, stepinfo.Completed, f.store(j, signalWait("after")).State)
	require.Equal(t, 1, j.attempt)
	require.Zero(t, f.count("signal where pending"))
}

func TestTheLeaderFinishesASignalWhoseBrokerHasDied(t *testing.T) {
	f := newFixture(t)
	f.await(f.start("1"), signalWait("paid"))
	f.peer(nil).send("paid", "7")

	f.age("1 minute")
	f.lead()
	require.Equal(t, "7", string(f.store(f.pop("1"), signalWait("paid")).Value))
}

func TestTheFirstValueWinsForSevenDays(t *testing.T) {
	f := newFixture(t)
	fenced, _ := f.Plane.Lead(t)
	first := Signal{App: "shop", Name: "paid", Value: []byte("1"), Request: "mine"}
	for range 2 {
		duplicate, err := f.Send(t.Context(), f.tenant, first)
		require.NoError(t, err)
		require.False(t, duplicate)
	}
	f.send("old", "1")
	f.follow()

	f.age("167 hours")
	require.True(t, f.send("paid", "2"))
	require.Equal(t, "1", string(f.store(f.start("1"), signalWait("paid")).Value))

	f.age("1 hour")
	j := f.start("2")
	f.await(j, signalWait("paid"))
	require.False(t, f.send("paid", "3"))
	f.follow()
	require.Equal(t, "3", string(f.store(f.pop("2"), signalWait("paid")).Value))

	_, _, err := f.Expire(t.Context(), fenced)
	require.NoError(t, err)
	require.Equal(t, 1, f.count("signal"))
	require.Equal(t, 1, f.count("signal where name = 'paid'"))
}

func TestAWaitHasOneOutcome(t *testing.T) {
	t.Parallel()
	for _, follows := range []bool{true, false} {
		t.Run(fmt.Sprint("followed=", follows), func(t *testing.T) {
			f := newFixture(t)
			inTime, late := f.start("1"), f.start("2")
			f.store(inTime, signalWait("in time"))
			f.store(late, signalWait("late"))
			f.send("in time", "7")
			f.age("2 hours")
			f.send("late", "7")
			if follows {
				f.follow()
			}

			for range 2 {
				require.Equal(t, "7", string(f.store(inTime, signalWait("in time")).Value))
				missed := f.store(late, signalWait("late"))
				require.Equal(t, stepinfo.TimedOut, missed.State)
				require.Nil(t, missed.Value)
				f.follow()
			}
		})
	}
}

func TestASignalBelongsToItsTenantAndApp(t *testing.T) {
	f := newFixture(t)
	other := f.as(uuid.New())
	j := f.start("1")
	f.await(j, signalWait("paid"))

	require.False(t, other.send("paid", "1"))
	f.must(f.Send(t.Context(), f.tenant, Signal{App: "blog", Name: "paid"}))
	f.follow()
	f.status(j, jobinfo.Suspended)
	require.Equal(t, stepinfo.Waiting, f.store(f.start("2"), signalWait("paid")).State)

	require.False(t, f.send("paid", "2"))
	f.follow()
	require.Equal(t, "2", string(f.store(f.pop("1"), signalWait("paid")).Value))

	f.await(f.start("3"), signalWait("both"))
	other.await(other.start("3"), signalWait("both"))
	f.send("both", "1")
	other.send("both", "2")
	f.follow()
	require.Equal(t, "1", string(f.store(f.pop("3"), signalWait("both")).Value))
	require.Equal(t, "2", string(other.store(other.pop("3"), signalWait("both")).Value))
}

func TestASignalNeedsProduceAndRoom(t *testing.T) {
	f := newFixture(t)
	signal := Signal{App: "shop", Name: "paid"}
	_, err := f.Send(featuretest.Granted(t, "consume:*", "produce:shop.normal"), f.tenant, signal)
	require.ErrorContains(t, err, "produce:shop.high")
	f.must(f.Send(featuretest.Granted(t, "produce:shop.*"), f.tenant, signal))

	f.signals = feature.NewGate(f.env, 1, func(ctx context.Context, tenant uuid.UUID) (int64, error) {
		return store.CountSignals(ctx, f.env.DB, tenant)
	})
	signal.Name = "second"
	_, err = f.Send(t.Context(), f.tenant, signal)
	require.ErrorIs(t, err, errSignalQuota)
	require.Equal(t, 1, f.count("signal"))

	duplicate, err := f.Send(t.Context(), f.tenant, Signal{App: "shop", Name: "paid"})
	require.NoError(t, err)
	require.True(t, duplicate, "a repeated signal needs no room")
	f.must(f.Send(t.Context(), uuid.New(), signal))
	_, err = f.Send(t.Context(), f.tenant, signal)
	require.ErrorIs(t, err, errSignalQuota, "another tenant's signal is no duplicate")

	f.exec("update waggle.signal set pending = false, stored_at = now() - interval '8 days'")
	_, err = f.Send(t.Context(), f.tenant, Signal{App: "shop", Name: "paid"})
	require.ErrorIs(t, err, errSignalQuota, "an expired signal is no duplicate")
}

func TestASignalWakesManyJobsInAllPriorities(t *testing.T) {
	f := newFixture(t)
	const jobs = 30
	for _, queue := range queuesOf("shop") {
		item := itemOf("1")
		item.Queue = queue
		for range jobs {
			f.push(item)
		}
		for _, j := range f.popFrom(queue) {
			f.await(j, signalWait("go"))
		}
	}

	f.send("go", "1")
	for i := range 99 { // a batch is shared by its signals
		f.send(fmt.Sprint(i), "")
	}
	takeTurn(t, f.signalLanes)
	require.Equal(t, 1, f.count("signal where pending"))
	f.follow()
	require.Zero(t, f.count("signal where pending"))
	for _, queue := range queuesOf("shop") {
		require.Len(t, f.popFrom(queue), jobs)
	}
}

func TestNoSignalIsMissedAtTheMomentOfItsWait(t *testing.T) {
	f := newFixture(t)
	sender := f.peer(nil)
	sender.background(sender.Run)
	const jobs = 200
	for range jobs {
		f.push(itemOf("1"))
	}

	var requests sync.WaitGroup
	for i, j := range f.popFrom(normal) {
		name := fmt.Sprint(i)
		requests.Go(func() {
			requests.Go(func() { sender.send(name, "1") })
			if f.store(j, signalWait(name)).State == stepinfo.Waiting {
				f.suspend(j, name)
			}
		})
	}
	requests.Wait()

	testkit.Eventually(t, "the signals to be finished", func() bool { return f.count("signal where pending") == 0 })
	require.Equal(t, jobs, f.count("job_step where state = 'completed'"))
	require.Zero(t, f.count("replay where due_at = 'infinity'"))
}

func TestASignalWaitsForTheRoundThatMayHaveMissedIt(t *testing.T) {
	f := newFixture(t)
	f.await(f.start("1"), signalWait("other"))
	round, err := f.env.DB.Pool().Begin(t.Context())
	require.NoError(t, err)
	f.must(round.Exec(t.Context(), "select from waggle.consumer_group for no key update"))
	f.must(round.Exec(t.Context(), "update waggle.job_step set awaits = 'paid'"))

	f.send("paid", "1")
	f.background(f.Run)
	testkit.Eventually(t, "the signal to wait for the lock", func() bool {
		return f.count("queue where exists (select from pg_stat_activity "+
			"where datname = current_database() and wait_event_type = 'Lock')") > 0
	})
	require.NoError(t, round.Commit(t.Context()))
	testkit.Eventually(t, "the job to wake", func() bool { return f.count("replay where due_at = 'infinity'") == 0 })
}

func TestALockedGroupDelaysNoOtherApp(t *testing.T) {
	f := newFixture(t)
	f.await(f.start("1"), signalWait("paid"))
	lock, err := f.env.DB.Pool().Begin(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, lock.Rollback(t.Context())) }()
	f.must(lock.Exec(t.Context(), "select from waggle.consumer_group for no key update"))

	other := f.as(uuid.New())
	other.await(other.start("2"), signalWait("paid"))
	f.send("paid", "1")
	other.send("paid", "2")
	f.background(f.Run)

	testkit.Eventually(t, "the other job to wake", func() bool { return len(other.popFrom(normal)) == 1 })
	require.Equal(t, 1, f.count("signal where pending"))
}

// wakes records the queues whose peers a broker wakes.
type wakes struct {
	broker.Hints
	queues chan string
}

func (w wakes) Wake(_ uuid.UUID, queue, _ string) { w.queues <- queue }

func TestABrokerThatOnlyTakesSignalsTellsItsPeers(t *testing.T) {
	f := newFixture(t)
	f.await(f.start("1"), signalWait("paid"))
	sent := wakes{queues: make(chan string, 10)}
	sender := openFixture(t, f.URL, nil, func(config *broker.Config) { config.Hints = sent })

	sender.send("paid", "")
	sender.follow()
	testkit.Eventually(t, "a wake", func() bool { return len(sent.queues) > 0 })
	require.Equal(t, normal, <-sent.queues)
}

func TestASignalWakesEveryCopyOfAJob(t *testing.T) {
	f := newFixture(t)
	f.ack(f.start("1"), broker.AckDLQ, "")
	f.replay(broker.ScopeQueue)
	f.seekBack()
	both := f.popFrom(normal)
	require.Len(t, both, 2)
	f.await(both[0], signalWait("go"))

	f.send("go", "7")
	f.store(both[1], signalWait("go"))
	f.suspend(both[1], "go")
	f.follow()

	woken := f.popFrom(normal)
	require.Len(t, woken, 2)
	for _, j := range woken {
		require.Equal(t, "7", string(f.store(j, signalWait("go")).Value))
	}
}
