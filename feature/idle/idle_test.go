package idle_test

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap/zaptest"

	"waggle/broker"
	adminstore "waggle/feature/admin/store"
	"waggle/feature/groupstats"
	"waggle/feature/idle"
	"waggle/internal/domain/tally"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/metricrows"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// fixture has group "g" of queue "q", and a recorder that writes each minute.
type fixture struct {
	*testing.T
	plane    *featuretest.Plane
	db       *pg.DB
	conn     *pgx.Conn
	queue    int64
	recorder *idle.Recorder
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	plane := featuretest.New(t)
	request := broker.ConfigureGroupRequest{Tenant: broker.DefaultTenant, Queue: "q", Group: "g"}
	_, err := plane.Env.Broker.ConfigureGroup(t.Context(), request)
	require.NoError(t, err)

	f := &fixture{T: t, plane: plane, db: plane.Env.DB, conn: testkit.ConnectTo(t, plane.URL)}
	f.queue = int64(f.number("select id from waggle.queue"))
	f.recorder = &idle.Recorder{DB: f.db, Logger: zaptest.NewLogger(t), Broker: "b", Interval: time.Minute}
	return f
}

func (f *fixture) exec(sql string) { testkit.RunSQL(f, f.conn, sql) }

func (f *fixture) number(sql string) (n int) {
	require.NoError(f, f.conn.QueryRow(f.Context(), sql).Scan(&n))
	return n
}

// flush writes a minute of the queue, and reports whether that took a row.
func (f *fixture) flush(parked, emptyPops int64) bool {
	activity := metricrows.QueueActivity{Queue: f.queue, Parked: parked, PopRequests: emptyPops, PopEmpty: emptyPops}
	rest := f.recorder.Queues(f.Context(), []metricrows.QueueActivity{activity})
	require.NoError(f, metricrows.WriteMetrics(f.Context(), f.db, "b", rest, metricrows.BrokerActivity{}))
	return len(rest) > 0 && rest[0] == activity
}

func (f *fixture) series(tenant uuid.UUID, minutes, step int) []metricrows.QueuePoint {
	points, err := metricrows.QueueSeries(f.Context(), f.db, metricrows.SeriesFilter{
		Minutes: minutes, Step: step, From: time.Now().Add(-3 * time.Hour), To: time.Now(), Tenant: &tenant,
	})
	require.NoError(f, err)
	return points
}

func TestReadersSeeAnIdleQueueThatHasNoRows(t *testing.T) {
	f := newFixture(t)
	require.True(t, f.flush(3, 6))
	f.exec("delete from waggle.queue_metric")
	for _, emptyPops := range []int64{6, 7, 5, 7} {
		require.False(t, f.flush(3, emptyPops))
	}
	require.Zero(t, f.number("select count(*) from waggle.queue_metric where minutes = 1"))
	require.Equal(t, 25, f.number("select pop_requests from waggle.queue_metric where minutes = 0"))

	f.exec("update waggle.idle_period set since = (select seen_at from waggle.idle_run) - interval '9 minutes'")
	points := f.series(broker.DefaultTenant, 1, 1)
	require.Len(t, points, 10)
	for _, p := range points {
		require.Equal(t, metricrows.QueueActivity{Parked: 3, PopRequests: 6, PopEmpty: 6}, p.QueueActivity)
	}
	require.Empty(t, f.series(uuid.New(), 1, 1))

	last, err := metricrows.QueueMinutes(t.Context(), f.db, 10)
	require.NoError(t, err)
	require.Equal(t, metricrows.QueueActivity{Parked: 3, PopEmpty: 6}, last[0].QueueActivity)

	described, err := adminstore.FindDeliveryQueue(t.Context(), f.db,
		pg.QueueName{Tenant: broker.DefaultTenant, Name: "q"}, "g")
	require.NoError(t, err)
	require.Equal(t, &points[0].Bucket, described.LastPop)

	require.True(t, f.flush(2, 0), "a worker has left")
	for _, size := range [][2]int{{1, 1}, {1, 5}, {60, 60}} {
		var emptyPops int64
		for _, p := range f.series(broker.DefaultTenant, size[0], size[1]) {
			emptyPops += p.PopEmpty
		}
		require.EqualValues(t, 25, emptyPops, size)
	}
}

func TestAQueueWithAWaitingWorkerIsNotReportedAsUnread(t *testing.T) {
	f := newFixture(t)
	f.flush(1, 0)
	f.flush(1, 0)
	f.exec(`delete from waggle.queue_metric;
		insert into waggle.queue_metric (minutes, bucket, queue_id, broker, push_messages)
		select 1, now() - n * interval '1 minute', id, 'peer', 1 from waggle.queue, generate_series(0, 12) n`)
	examination, err := pg.OpenExamination(t.Context(), f.plane.URL)
	require.NoError(t, err)
	defer examination.Close()

	for want := range 2 {
		unread, err := examination.Unread(t.Context(), 10*time.Minute, 10)
		require.NoError(t, err)
		require.Len(t, unread, want)
		f.exec("update waggle.idle_run set seen_at = now() - interval '1 hour'")
	}
}

func TestRowsAreWrittenAgainWhenAPeriodCannotGoOn(t *testing.T) {
	f := newFixture(t)
	settle := func() {
		for range 6 {
			f.flush(1, 2)
		}
		require.False(t, f.flush(1, 2))
	}

	settle()
	require.False(t, f.flush(0, 2), "between two long polls")
	require.False(t, f.flush(1, 2))
	require.False(t, f.flush(0, 2))
	require.True(t, f.flush(0, 2), "no pop waits any more")

	settle()
	busy := []metricrows.QueueActivity{{Queue: f.queue, Parked: 1, PushMessages: 1}}
	require.Equal(t, busy, f.recorder.Queues(t.Context(), busy))

	settle()
	waiting := []metricrows.QueueActivity{{Queue: f.queue, Parked: 1}}
	require.Equal(t, waiting, f.recorder.Queues(pg.InHistory(t.Context(), f.db.CurrentHistory()), waiting),
		"another history")

	for _, event := range []string{
		"update waggle.idle_run set expires_at = now()",
		"update waggle.idle_run set seen_at = now() + interval '1 hour'",
	} {
		settle()
		f.exec(event)
		require.True(t, f.flush(1, 2), event)
	}

	for range 10 {
		settle()
	}
	require.True(t, f.flush(1, 10), "a burst of empty pops after an hour")
}

func TestAWaitingWorkerStaysListedWithoutWrites(t *testing.T) {
	f := newFixture(t)
	var sheet tally.Sheet
	read := func() groupstats.Report {
		report, err := groupstats.Reader{DB: f.db}.GroupActivity(t.Context(), broker.DefaultTenant, "q", "g", time.Hour)
		require.NoError(t, err)
		require.Len(t, report.Workers, int(report.WorkerCount))
		return report
	}
	flush := func() groupstats.Report {
		require.NoError(t, groupstats.Flush(t.Context(), f.db, &sheet, f.recorder))
		return read()
	}

	group := tally.Group{Queue: f.queue, Name: "g"}
	visit := sheet.Enter(group, tally.Worker{Name: "a"})
	first := flush().Workers[0]
	require.Len(t, flush().Workers, 1)
	require.Equal(t, 1, f.number("select count(*) from waggle.idle_period where since = connected_at"), "no gap")
	f.exec(`delete from waggle.group_worker; delete from waggle.group_metric;
		update waggle.idle_period set since = since - interval '2 hours'`)

	report := flush()
	require.Zero(t, f.number("select (select count(*) from waggle.group_worker) + count(*) from waggle.group_metric"))
	require.Equal(t, first.Since, report.Workers[0].Since)
	require.True(t, report.Workers[0].SeenAt.After(first.SeenAt))
	require.GreaterOrEqual(t, len(report.Points), 60)
	for _, p := range report.Points {
		require.Equal(t, groupstats.Point{At: p.At, Workers: 1}, p)
	}

	sheet.Enter(group, tally.Worker{Name: "b"})
	report = flush()
	require.EqualValues(t, 2, report.Points[len(report.Points)-1].Workers)

	visit.Leave()
	flush()
	require.Equal(t, first.Since, flush().Workers[0].Since, "listed until it expires")
	f.exec("update waggle.group_worker set expires_at = now()")
	require.Equal(t, "b", read().Workers[0].Name)

	f.exec("update waggle.idle_run set seen_at = now() + interval '1 hour'")
	require.Empty(t, read().Workers, "the clock was set back")
	f.exec("update waggle.idle_run set seen_at = now(), expires_at = now()")
	require.Empty(t, read().Workers, "the broker has died")
}

func TestTheLeaderEndsAndDeletesPeriods(t *testing.T) {
	f := newFixture(t)
	fenced, _ := f.plane.Lead(t)
	expire := func() int64 {
		rows, _, err := idle.Expire(t.Context(), fenced, 30*24*time.Hour)
		require.NoError(t, err)
		return rows
	}
	for _, parked := range []int64{1, 1, 2, 2} {
		f.flush(parked, 0)
	}
	f.exec("update waggle.idle_period set since = since - interval '1 year' where parked = 2")
	require.Zero(t, expire())

	before := f.series(broker.DefaultTenant, 1, 1)[:100]
	f.exec("update waggle.idle_run set expires_at = now()")
	require.EqualValues(t, 2, expire(), "the run and its open period")
	require.Equal(t, before, f.series(broker.DefaultTenant, 1, 1)[:100])
	require.Zero(t, expire())

	for _, kind := range []string{"brief", "long"} {
		f.exec("update waggle.idle_period set until = until - interval '20 days'")
		require.EqualValues(t, 1, expire(), kind)
	}
}
