package step

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/feature/job"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/storage/migration"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func withPending(request Request, pending ...string) Request {
	request.Pending = pending
	return request
}

// outcomes returns the names of those that a later run would get, in order.
func (f *fixture) outcomes(j delivered) (names []string) {
	f.t.Helper()
	steps, err := f.Read(f.t.Context(), f.tenant, normal, j.Key)
	require.NoError(f.t, err)
	for i := range steps {
		if steps[i].State != stepinfo.Waiting {
			names = append(names, steps[i].Name)
		}
	}
	return names
}

func (f *fixture) watchOf(j delivered, names ...string) Watch {
	return Watch{Tenant: f.tenant, Queue: normal, Key: j.Key, Names: names}
}

func (f *fixture) over(j delivered, names ...string) []string {
	f.t.Helper()
	waits, err := f.Watch(f.t.Context(), f.watchOf(j, names...), job.Wait{})
	require.NoError(f.t, err)
	return waits.Over
}

func TestAJobWithSeveralWaitsWakesForEachAndAtTheFirstDeadline(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.store(j, signalWait("paid"))
	short := f.store(j, Request{Name: "nap", Kind: stepinfo.KindSleep, Timeout: time.Minute})
	f.store(j, receive("mail", "t"))
	require.True(t, f.suspend(j, "paid", "nap", "mail"))
	require.Equal(t, short.DueAt, f.status(j, jobinfo.Suspended).DueAt)

	f.send("paid", "1")
	f.follow()
	require.False(t, f.suspend(f.pop("1"), "paid", "nap", "mail"), "one of them is over")
	require.True(t, f.suspend(f.pop("1"), "nap", "mail"))

	f.tell(f.name(j), "t", "2")
	require.Equal(t, []string{"paid", "mail"}, f.over(f.pop("1"), "mail", "nap", "paid", "unknown"))
}

func TestAWaitThatHasEndedUnseenComesAfterTheWinner(t *testing.T) {
	for name, winner := range map[string]Request{"step": stepOf("winner", "1"), "message": receive("winner", "t")} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			j := f.start("1")
			if winner.Kind.IsWait() {
				f.store(j, winner)
				f.tell(f.name(j), "t", "1")
			}
			for _, loser := range []string{"z", "a"} {
				f.store(j, signalWait(loser))
			}
			for _, loser := range []string{"z", "a"} {
				f.send(loser, "1")
				f.follow()
			}

			f.store(j, withPending(winner, "a", "z"))
			require.Equal(t, []string{"winner", "z", "a"}, f.outcomes(j))
		})
	}
}

func TestAnOverdueSleepComesAfterAnOutcomeThatTheHandlerGotFirst(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.store(j, sleep("nap"))
	f.store(j, receive("mail", "t"))
	f.tell(f.name(j), "t", "1")
	f.exec("update waggle.job_step set deadline = now() - interval '1 minute' where name = 'nap'")

	f.store(j, withPending(receive("mail", "t"), "nap"))
	nap := f.store(j, sleep("nap"))
	require.Equal(t, []string{"mail", "nap"}, f.outcomes(j))
	require.Equal(t, nap.DueAt, nap.EndedAt)
}

func TestASleepWinsAgainstALaterSignalWhileNoWorkerRuns(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.store(j, Request{Name: "paid", Kind: stepinfo.KindSignal, Timeout: 24 * time.Hour})
	f.store(j, sleep("nap"))
	require.True(t, f.suspend(j, "paid", "nap"))
	f.age("2 hours")
	f.lead()

	f.send("paid", "1")
	f.follow()
	require.Equal(t, []string{"nap", "paid"}, f.outcomes(j))
}

func TestAWatchEndsAtAMessageOrDeadlineWithoutAPoll(t *testing.T) {
	f := newFixture(t)
	f.firstLook = time.Hour
	j := f.start("1")
	f.store(j, receive("mail", "t"))
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()

	hasLooked := false
	sendAfterFirstLook := func() bool {
		if !hasLooked {
			hasLooked = true
			f.tell(f.name(j), "t", "1")
		}
		return false
	}
	waits, err := f.Watch(ctx, f.watchOf(j, "mail"), job.Wait{For: time.Hour, Unless: sendAfterFirstLook})
	require.NoError(t, err)
	require.Equal(t, []string{"mail"}, waits.Over)
	require.Equal(t, 1, f.count("job_message where body is not null"), "a watch takes nothing")

	f.store(j, Request{Name: "nap", Kind: stepinfo.KindSleep, Timeout: 200 * time.Millisecond})
	waits, err = f.Watch(ctx, f.watchOf(j, "nap"), job.Wait{For: time.Hour})
	require.NoError(t, err)
	require.Equal(t, []string{"nap"}, waits.Over)
}

func TestAWatchNeedsTheTenantAndTheConsumeGrantAndRoom(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.store(j, Request{Name: "nap", Kind: stepinfo.KindSleep})
	require.Len(t, f.over(j, "nap"), 1)
	require.Empty(t, f.as(uuid.New()).over(j, "nap"))

	_, err := f.Watch(featuretest.Granted(t, "produce:shop.*"), f.watchOf(j, "nap"), job.Wait{})
	require.ErrorContains(t, err, "consume")

	f.watching.Store(maxWatches)
	_, err = f.Watch(t.Context(), f.watchOf(j, "nap"), job.Wait{For: time.Second})
	require.ErrorIs(t, err, job.ErrTooManyWaits)
}

func TestASignalCanBeAwaitedAgainAndForgotten(t *testing.T) {
	f := newFixture(t).peer(featuretest.Keyring(t))
	f.Configure(t, normal, map[string]any{"encryptionEnabled": true})
	j := f.start("1")
	again := func(name string) Request {
		return Request{Name: name, Kind: stepinfo.KindSignal, Signal: "paid", Timeout: time.Hour}
	}
	forget := func(ctx context.Context, tenant uuid.UUID) bool {
		forgotten, _ := f.Forget(ctx, tenant, "shop", "paid")
		return forgotten
	}

	require.Equal(t, stepinfo.TimedOut, f.store(j, Request{Name: "paid", Kind: stepinfo.KindSignal}).State)
	f.await(j, again("reminded"))
	f.send("paid", `"wrong"`)
	f.follow()
	j = f.pop("1")
	require.Equal(t, "paid", f.store(j, again("reminded")).Signal)
	require.JSONEq(t, `"wrong"`, string(f.store(j, again("at once")).Value))

	require.False(t, forget(t.Context(), uuid.New()))
	require.False(t, forget(featuretest.Granted(t, "produce:"+normal), f.tenant))
	require.True(t, forget(t.Context(), f.tenant))
	require.False(t, f.send("paid", `"right"`))
	require.JSONEq(t, `"right"`, string(f.store(j, again("corrected")).Value))
	require.JSONEq(t, `"wrong"`, string(f.store(j, again("reminded")).Value))
}

func TestEachRepeatReplacesThePauseOfItsStep(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	pause := func(value string) Request {
		return Request{Name: "charge#retry", Kind: stepinfo.KindRetry, Value: []byte(value), Timeout: time.Hour}
	}

	for _, value := range []string{`{"count":1}`, `{"count":2}`} {
		f.await(j, pause(value))
		f.age("2 hours")
		f.lead()
		j = f.pop("1")

		ended := f.store(j, pause(""))
		require.Equal(t, stepinfo.Completed, ended.State)
		require.JSONEq(t, value, string(ended.Value))
		require.Equal(t, 1, j.attempt)
	}
	require.Equal(t, 1, f.count("stepped_job where steps = 1"))
}

func TestLargeReadsShareALimit(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	value := `"` + strings.Repeat("x", 2*smallReadBytes) + `"`
	require.Len(t, f.store(j, stepOf("large", value)).Value, len(value))

	request, end := context.WithCancel(t.Context())
	defer end()
	f.must(f.Read(request, f.tenant, normal, j.Key))
	require.False(t, f.jobs.LargeReads.TryAcquire(maxReadBytes))
	end()
	require.NoError(t, f.jobs.LargeReads.Acquire(t.Context(), maxReadBytes))
}

func TestWorkflowsWaitForTheirMigration(t *testing.T) {
	t.Parallel()
	url := pgtest.New(t, pgtest.Finalized()).URL
	migrator, err := schema.OpenMigration(t.Context(), url, schema.Options{Build: "test"})
	require.NoError(t, err)
	_, err = migrator.Down(t.Context(), migration.Workflows-1)
	require.NoError(t, err)
	migrator.Close(t.Context())

	f := openFixture(t, url, nil).as(uuid.New())
	j := f.start("1")
	require.False(t, f.HasWorkflows())

	large := `"` + strings.Repeat("x", jobinfo.LargeValueBytes) + `"`
	for _, request := range []Request{
		receive("a", "t"), stepOf("a", large), withPending(sleep("a"), "b"),
		{Name: "a", Kind: stepinfo.KindSignal, Signal: "b"},
		{Name: "a", Kind: stepinfo.KindStep, Undo: true},
	} {
		_, err := f.Store(t.Context(), j.Holder, request)
		require.ErrorIs(t, err, pg.ErrNotFinalized)
	}
	_, err = f.SendMessage(t.Context(), f.name(j), Message{Topic: "t"})
	require.ErrorIs(t, err, pg.ErrNotFinalized)
	_, err = f.Send(t.Context(), f.tenant, Signal{App: "shop", Name: "s", Value: []byte(large)})
	require.ErrorIs(t, err, pg.ErrNotFinalized)

	f.await(j, signalWait("paid"))
	f.send("paid", "1")
	f.follow()
	require.Equal(t, []string{"paid"}, f.outcomes(f.pop("1")))
}

func TestTheLargeValueOfAWaitSharesTheLimitOfReads(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.send("paid", turnFiller)
	require.True(t, f.jobs.LargeReads.TryAcquire(maxReadBytes))

	stored := make(chan stepinfo.Step, 1)
	go func() {
		step, _ := f.Store(t.Context(), j.Holder, signalWait("paid"))
		stored <- step
	}()
	testkit.Eventually(t, "the request to wait or end", func() bool {
		return !f.jobs.LargeReads.TryAcquire(0) || len(stored) > 0
	})
	require.Zero(t, len(stored))

	f.jobs.LargeReads.Release(maxReadBytes)
	require.Len(t, (<-stored).Value, len(turnFiller))
	require.NoError(t, f.jobs.LargeReads.Acquire(t.Context(), maxReadBytes))
}

func TestAnExportRefusesAJobThatIsTooLargeToRead(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.store(j, stepOf("large", "1"))
	f.exec("update waggle.stepped_job set bytes = 1 << 30")

	_, _, err := f.ExportSteps(t.Context(), f.tenant, normal, uuid.Nil)
	require.ErrorContains(t, err, j.Key.String())
}
