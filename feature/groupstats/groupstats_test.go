package groupstats_test

import (
	"context"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/groupstats"
	"waggle/feature/idle"
	"waggle/internal/domain/tally"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// sum adds up the points of a report.
func sum(report groupstats.Report) (total groupstats.Point) {
	for _, p := range report.Points {
		total.Completed += p.Completed
		total.Failed += p.Failed
		total.Retried += p.Retried
		total.Timed += p.Timed
		total.MaxDurationMs = max(total.MaxDurationMs, p.MaxDurationMs)
		total.Workers = max(total.Workers, p.Workers)
	}
	return total
}

func TestActivityIsStoredAndExpires(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	ctx, db := t.Context(), plane.Env.DB
	request := broker.ConfigureGroupRequest{Tenant: broker.DefaultTenant, Queue: "q", Group: "g"}
	_, err := plane.Env.Broker.ConfigureGroup(ctx, request)
	require.NoError(t, err)
	queue, err := pg.ReadValue[int64](ctx, db, "select id from waggle.queue")
	require.NoError(t, err)

	reader := groupstats.Reader{DB: db}
	read := func(span time.Duration) groupstats.Report {
		report, err := reader.GroupActivity(ctx, broker.DefaultTenant, "q", "g", span)
		require.NoError(t, err)
		return report
	}
	_, err = reader.GroupActivity(ctx, uuid.New(), "q", "g", time.Hour)
	require.ErrorIs(t, err, groupstats.ErrNoGroup)

	var sheet tally.Sheet
	recorder := &idle.Recorder{DB: db, Interval: time.Hour}
	group := tally.Group{Queue: queue, Name: "g"}
	unavailable, cancel := context.WithCancel(ctx)
	cancel()
	require.NoError(t, groupstats.Flush(unavailable, db, &sheet, recorder), "an idle broker sends nothing")
	sheet.Add(group, tally.Counts{Completed: 3})
	require.Error(t, groupstats.Flush(unavailable, db, &sheet, recorder))

	sheet.See(group, tally.Worker{Name: "\xff"})
	sheet.See(group, tally.Worker{Name: "\x00"}) // the same once it is stored
	require.NoError(t, groupstats.Flush(ctx, db, &sheet, recorder))
	for _, span := range []time.Duration{time.Hour, 6 * time.Hour, 24 * time.Hour, groupstats.MaxSpan} {
		require.Equal(t, groupstats.Point{Completed: 3, Workers: 1}, sum(read(span)), span)
	}

	conn := testkit.Connections(t, plane.URL, 1)[0]
	fenced, _ := plane.Lead(t)
	expireAfter := func(age string) int64 {
		testkit.RunSQL(t, conn, "update waggle.group_metric set bucket = bucket - $1::text::interval", age)
		rows, _, err := groupstats.Expire(ctx, fenced)
		require.NoError(t, err)
		return rows
	}
	require.Zero(t, expireAfter("6 hours"))

	testkit.RunSQL(t, conn, "update waggle.group_worker set expires_at = now()")
	require.Empty(t, read(time.Hour).Workers)
	require.EqualValues(t, 2, expireAfter("6 days"), "the worker and the minute")
	require.EqualValues(t, 3, sum(read(groupstats.MaxSpan)).Completed)
	require.EqualValues(t, 1, expireAfter("2 days"))
}
