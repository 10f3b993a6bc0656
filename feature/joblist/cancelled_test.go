package joblist

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/job"
	jobstore "waggle/feature/job/store"
	"waggle/feature/timer"
	timerstore "waggle/feature/timer/store"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit/featuretest"
)

// cancelDelayed sends a job with a delay, and cancels it by its ID.
func (f *fixture) cancelDelayed(delayed spec) {
	f.t.Helper()
	id := f.delay(delayed, time.Hour)
	name := job.Name{Tenant: f.tenant, Queue: delayed.item().Queue, Group: taskinfo.Group, ID: &id}
	f.must(f.jobs.Cancel(f.t.Context(), name))
}

func (f *fixture) timerKey(id uuid.UUID) (key string) {
	f.t.Helper()
	row := f.plane.Env.DB.Pool().QueryRow(f.t.Context(), "select timer_key from waggle.timer where message_id = $1", id)
	require.NoError(f.t, row.Scan(&key))
	return key
}

// otherTenant returns a view of another tenant's app of the same name.
func (f *fixture) otherTenant() *fixture {
	other := *f
	other.tenant = uuid.New()
	other.declare()
	return &other
}

func TestCancelledDelayedJobsAreListed(t *testing.T) {
	t.Parallel()
	plain := declared(t, nil)
	sealed := declared(t, featuretest.Keyring(t))

	for _, f := range []*fixture{plain, sealed} {
		other := f.otherTenant()
		other.cancelDelayed(spec{name: "foreign"})
		f.cancelDelayed(spec{name: "a", tags: `{"order":"7"}`})
		f.cancelDelayed(spec{name: "b", priority: "high"})
		f.cancelDelayed(spec{name: "c", task: "mail"})

		byKey := spec{name: "d"}
		cancel := timer.Operation{Cancel: true, Key: f.timerKey(f.delay(byKey, time.Hour)), Message: byKey.item()}
		f.must(f.timers.Do(t.Context(), f.tenant, "", []timer.Operation{cancel}))
		f.push(spec{name: "unread"})
		f.delay(spec{name: "delayed"}, time.Hour)

		rows := f.require(Query{State: "cancelled"}, "d c b a")
		f.require(Query{}, "delayed unread d c b a")
		f.require(Query{Tags: []Tag{{"order", "7"}}}, "a")
		f.require(Query{Task: "mail"}, "c")
		f.require(Query{Since: time.Now().Add(time.Minute)}, "")
		f.require(Query{State: "dropped"}, "")
		other.require(Query{}, "foreign")

		status := f.describe(rows[3])
		require.Equal(t, jobinfo.Cancelled, status.State)
		require.Equal(t, &rows[3].Details, status.Details)
	}

	keyless := openFixture(t, sealed.plane.URL, nil)
	require.Equal(t, 4, keyless.request(Query{State: "cancelled", Task: "mail"}).Unreadable)
}

// describe follows the handle of a row.
func (f *fixture) describe(row *Row) *job.Status {
	f.t.Helper()
	content, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(row.Job, "wj1."))
	require.NoError(f.t, err)
	var named job.Handle
	require.NoError(f.t, json.Unmarshal(content, &named))

	name := job.Name{Tenant: f.tenant, Queue: named.Queue, Group: named.Group, ID: &named.ID}
	status, err := f.jobs.Describe(f.t.Context(), name, job.Wait{})
	require.NoError(f.t, err)
	return status
}

func TestOnlyTheCancelledTimerIsKept(t *testing.T) {
	f := newFixture(t)
	other := f.otherTenant()
	delayed := spec{name: "delayed"}
	key := f.timerKey(f.delay(delayed, time.Hour))

	cancel := []timer.Operation{{Cancel: true, Key: key, Message: delayed.item(), OwnOnly: true}}
	f.must(f.timers.Do(t.Context(), other.tenant, "", cancel))
	f.must(f.timers.Do(t.Context(), f.tenant, "another subject", cancel))
	f.must(jobstore.CancelTimer(t.Context(), f.plane.Env.DB, f.tenant, "shop.normal", key, uuid.New()))

	f.require(Query{State: "cancelled"}, "")
	other.require(Query{State: "cancelled"}, "")
}

func TestCancelledDelayedJobsLastAsLongAsHistory(t *testing.T) {
	f := newFixture(t)
	f.must(f.plane.Env.Broker.ConfigureGroup(t.Context(), broker.ConfigureGroupRequest{
		Tenant: f.tenant, Queue: "shop.low", Group: taskinfo.Group, HistorySeconds: new(0),
	}))
	f.cancelDelayed(spec{name: "unrecorded", priority: "low"})
	f.cancelDelayed(spec{name: "old"})
	f.exec("update waggle.message_history set recorded_at = recorded_at - interval '2 hours'")
	f.cancelDelayed(spec{name: "new"})
	f.require(Query{}, "new old")

	fenced, _ := f.plane.Lead(t)
	_, _, err := f.jobs.Expire(t.Context(), fenced)
	require.NoError(t, err)
	f.require(Query{}, "new")
}

func TestPagesOfCancelledJobsAreBounded(t *testing.T) {
	f := newFixture(t)
	for _, priority := range []string{"high", "low", "high", "low", "high", "low"} {
		f.cancelDelayed(spec{name: strings.Repeat("x", 1<<20-1000), priority: priority})
	}
	queues, err := f.findQueues(t.Context(), f.tenant, "shop")
	require.NoError(t, err)
	groups := []int64{queues[0].Group, queues[2].Group}
	newest := idBound(position{at: endOfTime})

	for limit, want := range map[int]int{2: 2, 6: 5} {
		rows, err := timerstore.ListCancelled(t.Context(), f.plane.Env.DB, groups, newest, limit)
		require.NoError(t, err)
		require.Equal(t, want, len(rows))
	}
}
