package joblist

import (
	"os"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/domain/jobinfo"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/suspendtest"
	"waggle/pg"
)

// sleep sends a job, which must be the only queued one, and suspends it.
func (f *fixture) sleep(job spec, duration time.Duration) {
	f.t.Helper()
	f.push(job)
	queue := job.item().Queue
	suspendtest.Sleep(f.t, f.plane, duration, f.plane.PopTasks(f.t, queue, `"`+job.name+`"`)...)
}

func TestSuspendedJobsComeOnceByDueTimeWithTheDelayedOnes(t *testing.T) {
	f := newFixture(t)
	f.sleep(spec{name: "s4"}, 4*time.Hour)
	f.sleep(spec{name: "s1", task: "mail", tags: `{"order":"1"}`}, time.Hour)
	f.sleep(spec{name: "s2", priority: "low"}, 2*time.Hour)
	f.delay(spec{name: "d3"}, 3*time.Hour)
	f.push(spec{name: "queued"})

	rows := f.require(Query{}, "s1 s2 d3 s4 queued")
	f.requireStatuses(rows)
	require.Equal(t, jobinfo.Suspended, rows[0].State)
	require.WithinDuration(t, rows[0].CreatedAt.Add(time.Hour), rows[0].DueAt, time.Minute)

	for state, want := range map[string]string{
		"suspended": "s1 s2 s4", "delayed": "d3", "queued": "queued", "running": "", "completed": "", "settled": "",
	} {
		f.require(Query{State: state}, want)
	}
	f.require(Query{Task: "mail"}, "s1")
	f.require(Query{Tags: []Tag{{"order", "1"}}}, "s1")
	f.require(Query{State: "suspended", Since: rows[1].CreatedAt}, "s2")
	require.Equal(t, "s2", namesOf(f.requestAs(featuretest.Granted(t, "inspect:shop.low"), Query{}).Rows))

	stranger := *f
	stranger.tenant = uuid.New()
	stranger.declare()
	stranger.require(Query{}, "")

	f.loseLog()
	f.requireStatuses(f.require(Query{State: "suspended"}, "s1 s2 s4"))
}

func TestJobsWithOneDueTimeAreEachListedOnce(t *testing.T) {
	f := newFixture(t)
	f.sleep(spec{name: "a"}, time.Hour)
	f.sleep(spec{name: "b", priority: "high"}, time.Hour)
	f.delay(spec{name: "timer"}, time.Hour)
	f.exec("update waggle.replay set wakes_at = (select due_at from waggle.timer)")

	f.require(Query{}, "timer a b")
}

func TestAWokenJobIsQueuedWithoutItsMessage(t *testing.T) {
	f := newFixture(t)
	f.sleep(spec{name: "a"}, time.Hour)
	f.loseLog()

	suspendtest.WakeAll(t, f.plane)

	f.require(Query{State: "suspended"}, "")
	f.require(Query{State: "queued"}, "a")
	f.require(Query{}, "a")
}

func TestASuspendedJobKeepsItsTaskWithoutTheKey(t *testing.T) {
	t.Parallel()
	f := declared(t, featuretest.Keyring(t))
	f.plane.Configure(t, "shop.normal", map[string]any{"encryptionEnabled": true})
	f.sleep(spec{name: "secret", key: "k"}, time.Hour)
	f.require(Query{Contains: []byte("secret")}, "secret")

	keyless := openFixture(t, f.plane.URL, nil)
	require.Equal(t, "resize", keyless.require(Query{}, "?")[0].Task)
}

func TestPagesDoNotReadAllSuspendedJobs(t *testing.T) {
	f := newFixture(t)
	f.sleep(spec{name: "a"}, time.Hour)
	suspendtest.Multiply(t, f.plane, 20_000)
	queue, err := pg.ReadValue[int64](t.Context(), f.plane.Env.DB, "select queue_id from waggle.replay limit 1")
	require.NoError(t, err)

	conn := testkit.Connections(t, f.plane.URL, 1)[0]
	for name, arguments := range map[string][]any{
		"list_suspended": {[]int64{queue}, time.Now(), 0, 10, 1 << 20, ""},
		"list_replays":   {[]int64{queue}, time.Now().Add(time.Hour), 0, 0, 10, 1 << 20, ""},
	} {
		statement, err := os.ReadFile("store/" + name + ".sql")
		require.NoError(t, err)
		require.Less(t, testkit.Explain(t, conn, string(statement), arguments...).Pages(), 100, name)
	}
}
