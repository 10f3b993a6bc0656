package task

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/feature/job"
	"waggle/feature/task/store"
	timerstore "waggle/feature/timer/store"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
)

func TestAValueIsTakenUntilItsJobEnds(t *testing.T) {
	f := newFixture(t).declared()
	delayed := unique("1")
	delayed.Delay = time.Hour
	delayed.Message.Metadata, delayed.Message.ByKey = delayed.Message.Metadata.WithKey([]byte("k")), true
	first := f.submit(delayed, false)
	requireTaken := func() {
		urgent := unique("2")
		urgent.Message.Queue = "shop.high"
		require.Equal(t, first, f.submit(urgent, true))
	}

	requireTaken()
	f.fire()
	requireTaken()
	_, err := f.env.Broker.Configure(t.Context(), broker.ConfigureRequest{
		Tenant: ana.Tenant, Queue: normal, Options: map[string]any{"keyPartitions": 3},
	})
	require.ErrorIs(t, err, broker.ErrKeyedMessages)
	acks := f.PopTasks(t, normal, "1")
	requireTaken()
	f.AckTasks(t, broker.AckCompleted, "7", acks...)

	status, err := f.jobs.Status(t.Context(), first, job.Wait{})
	require.NoError(t, err)
	require.Equal(t, "7", string(status.Result))
	require.Equal(t, first, f.submit(delayed, false), "a retry of the request")
	require.NotEqual(t, first, f.submit(unique("3"), false))
}

func TestEveryEndingFreesTheValue(t *testing.T) {
	f := newFixture(t).declared()
	f.submit(unique("1"), false)
	f.AckTasks(t, broker.AckDLQ, "", f.PopTasks(t, normal, "1")...)
	f.must(f.Cancel(t.Context(), "", f.submit(unique("2"), false)))
	f.submit(unique("3"), false)
	f.must(f.env.Broker.PurgeQueue(t.Context(), ana.Tenant, normal))
	f.submit(unique("4"), false)
	f.must(f.env.Broker.DeleteQueue(t.Context(), ana.Tenant, normal))
	f.declared()
	f.must(f.Cancel(t.Context(), "", f.submit(debounced("5"), false)))
	f.submit(debounced("6"), false)
	f.exec("update waggle.timer set due_at = null")
	f.submit(unique("7"), false)
	f.PopTasks(t, normal, "7")
}

func TestAValueBelongsToItsTenantAppAndTask(t *testing.T) {
	f := newFixture(t).declared()
	first := unique("1")
	name := f.submit(first, false)

	otherTask, otherApp := unique("2"), unique("3")
	otherTask.Message.Metadata = segment.Metadata{}.WithHeader([]byte("waggle-task"), []byte("publish"))
	otherApp.Message.Queue = "mail.normal"
	f.must(f.Declare(t.Context(), ana, "mail", nil))
	f.submit(otherTask, false)
	f.submit(otherApp, false)

	otherTenant := Caller{Tenant: uuid.New()}
	f.must(f.Declare(t.Context(), otherTenant, "shop", nil))
	got, err := f.Submit(t.Context(), otherTenant, first)
	require.NoError(t, err)
	require.NotEqual(t, name.MessageID, got.MessageID)
}

func TestOneOfConcurrentSubmitsWins(t *testing.T) {
	f := newFixture(t).declared()
	brokers := []*fixture{f, openFixture(t, f.URL)}
	for _, request := range []func(string) Unique{unique, unique, debounced, debounced} {
		var admitted atomic.Int32
		var senders sync.WaitGroup
		for i := range 8 {
			senders.Go(func() {
				got, err := brokers[i%2].Submit(t.Context(), ana, request("1"))
				if assert.NoError(t, err) && !got.Duplicate {
					admitted.Add(1)
				}
			})
		}
		senders.Wait()

		require.EqualValues(t, 1, admitted.Load())
		f.fire()
		f.AckTasks(t, broker.AckCompleted, "", f.PopTasks(t, normal, "1")...)
	}
}

// begin returns a submit that has read its value.
func (f *fixture) begin(request Unique) *submission {
	u := &submission{Service: f.Service, Caller: ana, Unique: request}
	require.NoError(f.t, u.admit(f.t.Context()))
	held, err := store.Find(f.t.Context(), f.env.DB, ana.Tenant, u.digest)
	require.NoError(f.t, err)
	u.held = held
	return u
}

func TestAnOvertakenSubmitIsRolledBack(t *testing.T) {
	f := newFixture(t).declared()
	slow := f.begin(unique("1"))
	f.submit(debounced("2"), false)
	_, err := slow.push(t.Context())
	require.ErrorIs(t, err, errRaced)

	slow = f.begin(debounced("3"))
	f.submit(debounced("2"), true)
	_, err = slow.schedule(t.Context(), nil)
	require.ErrorIs(t, err, errRaced, "the job that it took for due has been postponed")

	f.makeDue()
	_, err = slow.debounce(t.Context())
	require.ErrorIs(t, err, errDue)
	f.fire()
	f.PopTasks(t, normal, "2")
}

func TestADebouncedJobHasTheLastArguments(t *testing.T) {
	f := newFixture(t).declared()
	first := f.submit(debounced("1"), false)
	read, _, err := f.timers.List(t.Context(), timerstore.ID{Tenant: ana.Tenant, Queue: normal}, 1, false)
	require.NoError(t, err)
	last := debounced("2")
	last.Delay /= 2
	require.Equal(t, first, f.submit(last, true))

	require.NoError(t, f.env.DB.Write(t.Context(), func(tx pg.Tx) error {
		taken, err := timerstore.Take(t.Context(), tx, read)
		require.Empty(t, taken, "a leader that has read the old arguments must not fire them")
		return err
	}))

	f.makeDue()
	require.Equal(t, first, f.submit(last, true), "a retry of the request")
	successor := f.submit(debounced("3"), false)
	require.Equal(t, successor, f.submit(debounced("4"), true))
	f.fire()
	f.AckTasks(t, broker.AckCompleted, "", f.PopTasks(t, normal, "2", "4")[1])
	require.Equal(t, first, f.submit(unique("5"), true), "the predecessor still runs")
}

func TestADebounceWithAnotherPriorityReplacesTheJob(t *testing.T) {
	f := newFixture(t).declared()
	first := f.submit(debounced("1"), false)
	urgent := debounced("2")
	urgent.Message.Queue = "shop.high"
	f.submit(urgent, false)

	f.fire()
	f.PopTasks(t, normal)
	f.PopTasks(t, "shop.high", "2")
	status, err := f.jobs.Status(t.Context(), first, job.Wait{})
	require.NoError(t, err)
	require.Equal(t, jobinfo.Cancelled, status.State)
}

func TestAProducerChangesOnlyItsOwnJobs(t *testing.T) {
	f := newFixture(t).declared()
	producer := featuretest.Granted(t, "produce:shop.*")
	for _, request := range []Unique{unique("1"), debounced("2")} {
		name := f.submit(request, false)
		for _, subject := range []string{"ben", ""} {
			_, err := f.Cancel(producer, subject, name)
			require.ErrorIs(t, err, job.ErrNotOwned)
		}
		f.must(f.Cancel(producer, "ana", name))
	}

	f.submit(debounced("3"), false)
	f.must(f.Submit(producer, ana, debounced("4")))
	_, err := f.Submit(producer, Caller{ana.Tenant, "ben"}, debounced("5"))
	require.ErrorIs(t, err, job.ErrNotOwned)
	f.must(f.Submit(t.Context(), Caller{Tenant: ana.Tenant}, debounced("6")))
	_, err = f.Submit(producer, Caller{Tenant: ana.Tenant}, debounced("7"))
	require.ErrorIs(t, err, job.ErrNotOwned)

	noTask := broker.PushItem{Queue: normal, Partition: "p", Payload: []byte("1")}
	id := f.env.Broker.Push(t.Context(), ana.Tenant, "ana", []broker.PushItem{noTask})[0].MessageID
	_, err = f.Cancel(producer, "ana", job.Name{Tenant: ana.Tenant, Queue: normal, Group: "tasks", ID: &id})
	require.ErrorIs(t, err, job.ErrNotOwned)
}

func TestARefusedJobTakesNoValue(t *testing.T) {
	f := newFixture(t).declared()
	for options, want := range map[string]string{
		`{"maxBytes":1,"fullAt":2}`: "maxBytes", `{"encryptionEnabled":true}`: "key",
	} {
		f.exec("update waggle.queue set version = version + 1, options = '" + options + "'")
		f.env.Broker.HandleInvalidation(nil, normal)
		for _, request := range []Unique{unique("1"), debounced("2")} {
			_, err := f.Submit(t.Context(), ana, request)
			require.ErrorContains(t, err, want)
		}
	}
	require.Zero(t, f.count("unique_job"))
}

func TestAValueExpiresOnlyAfterItsJob(t *testing.T) {
	f := newFixture(t).declared()
	fenced, _ := f.Lead(t)
	left := func() int {
		f.exec("update waggle.unique_job set check_at = now(); update waggle.deferred_job set expires_at = now()")
		f.exec("delete from waggle.message_history")
		_, _, err := f.jobs.Expire(t.Context(), fenced)
		require.NoError(t, err)
		_, _, err = f.Expire(t.Context(), fenced)
		require.NoError(t, err)
		return f.count("unique_job")
	}

	f.submit(debounced("1"), false)
	require.Equal(t, 1, left())
	f.fire()
	require.Equal(t, 1, left())
	f.AckTasks(t, broker.AckCompleted, "", f.PopTasks(t, normal, "1")...)
	require.Zero(t, left())
}
