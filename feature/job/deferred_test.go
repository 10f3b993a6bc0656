package job

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/job/store"
	"waggle/feature/timer"
	timerstore "waggle/feature/timer/store"
	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

// delayNamed returns the name that the handle of a new delayed job has.
func (f *fixture) delayNamed(job string) Name {
	results := f.timers.Push(f.t.Context(), f.tenant, "", []timer.Push{{Item: f.item(job), Delay: time.Hour}})
	name := f.name(job)
	name.MessageID = results[0].MessageID
	return name
}

func TestOnlyItsOwnCancellationEndsADelayedJob(t *testing.T) {
	f := newFixture(t, withHistory)
	name := f.delayNamed("a")
	other := f.peer()
	other.tenant = uuid.New()

	cancel := timer.Operation{Cancel: true, Key: name.timerKey(), Message: f.item("a")}
	f.must(f.timers.Do(t.Context(), other.tenant, "", []timer.Operation{cancel}))
	cancel.OwnOnly = true
	f.must(f.timers.Do(t.Context(), f.tenant, "another subject", []timer.Operation{cancel}))
	cancel.SeesOthers = true
	f.must(f.timers.Do(t.Context(), other.tenant, "another subject", []timer.Operation{cancel}))
	f.must(store.CancelTimer(t.Context(), f.env.DB, f.tenant, "q", name.timerKey(), uuid.New()))
	require.Zero(t, f.count("deferred_job"))
	f.status("a", jobinfo.Delayed)

	f.cancel("a", jobinfo.Cancelled)
	name.Tenant = other.tenant
	other.requireMissing(name)
}

func TestEndingsExpireOnceNoStatusNeedsThem(t *testing.T) {
	f := newFixture(t, withHistory)
	fenced, _ := f.plane.Lead(t)
	expire := func(left int) {
		t.Helper()
		f.exec("update waggle.deferred_job set expires_at = now()")
		_, _, err := f.Expire(t.Context(), fenced)
		require.NoError(t, err)
		require.Equal(t, left, f.count("deferred_job"))
	}
	appendJob := func(job string) {
		messages := []broker.Accepted{{PushItem: f.item(job), Tenant: f.tenant, ID: uuid.New()}}
		request := broker.AppendRequest{Messages: messages, RecordPlaces: true}
		require.NoError(t, f.env.Broker.Append(t.Context(), request))
	}

	appendJob("completed")
	expire(1)
	f.ack(f.pop("completed")["completed"])
	expire(1)
	f.exec("delete from waggle.message_history")
	expire(0)

	appendJob("purged")
	f.purge()
	f.exec("delete from waggle.segment")
	f.exec("update waggle.dropped_range set expires_at = now()")
	expire(1)
	require.Zero(t, f.count("dropped_range"))
	expire(0)
}

func TestAFiringSparesAJobThatWasPostponedMeanwhile(t *testing.T) {
	f := newFixture(t, withHistory)
	name := f.delayNamed("a")
	read, err := f.timers.Get(t.Context(), timer.ID{Tenant: f.tenant, Queue: "q", Key: name.timerKey()})
	require.NoError(t, err)

	postpone := timer.Operation{Key: name.timerKey(), Message: f.item("a"), Delay: 2 * time.Hour}
	results, err := f.timers.Do(t.Context(), f.tenant, "", []timer.Operation{postpone})
	require.NoError(t, err)
	require.Equal(t, read.MessageID, results[0].MessageID)

	stale := []*timer.Timer{read}
	require.NoError(t, timerstore.Fail(t.Context(), f.env.DB, stale, timerstore.Failure{Attempts: 1, MaxAttempts: 1}))
	require.NoError(t, f.env.DB.Write(t.Context(), func(tx pg.Tx) error {
		_, err := timerstore.Take(t.Context(), tx, stale)
		return err
	}))
	f.status("a", jobinfo.Delayed)
}
