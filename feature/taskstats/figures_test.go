package taskstats

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
)

// complete counts jobs as a round would.
func (f *fixture) complete(queue, task string, jobs int, took time.Duration) {
	id, err := pg.ReadValue[int64](f.t.Context(), f.env.DB, "select id from waggle.queue where name = $1", queue)
	require.NoError(f.t, err)
	attempt := taskinfo.Attempt{Task: task, Outcome: jobinfo.AttemptCompleted, State: jobinfo.Completed, Duration: took}
	f.env.Broker.TaskTally().Add(id, slices.Repeat([]taskinfo.Attempt{attempt}, jobs))
}

func (f *fixture) total(ctx context.Context, task string, span time.Duration) (completed int64) {
	activity, err := f.Activity(ctx, tenant, client.TaskActivityQuery{App: "shop", Task: task, Span: span})
	require.NoError(f.t, err)
	for _, point := range activity.Points {
		require.Equal(f.t, point.Completed, point.Timed)
		completed += point.Completed
	}
	return completed
}

func TestRoundsReportWhatHasEnded(t *testing.T) {
	f := newFixture(t)
	f.push(normal, shared, "mail", "1", "2", "3")
	acks := f.PopTasks(t, normal, "1", "2", "3")
	f.AckTasks(t, broker.AckCompleted, "", acks[0])
	f.AckTasks(t, broker.AckFailed, "boom", acks[1])
	f.AckTasks(t, broker.AckDLQ, "boom", acks[2])

	testkit.Eventually(t, "the rounds to be counted", func() bool {
		f.flush()
		return f.status("mail").Timed == 3
	})

	status := f.status("mail")
	require.Equal(t, []int64{1, 1, 2}, []int64{status.Completed, status.Failed, status.FailedAttempts})
}

func TestFiguresMergeOverFlushesAndQueues(t *testing.T) {
	f := newFixture(t)
	f.complete(normal, "mail", 50, 100*time.Millisecond)
	f.complete(normal, "render", 1, time.Hour)
	f.flush()
	f.complete(normal, "mail", 10, 10*time.Second)
	f.complete("shop.low", "mail", 40, time.Millisecond)
	f.flush()

	for _, span := range []time.Duration{time.Hour, 48 * time.Hour} {
		status := f.list(t.Context(), tenant, client.TaskQuery{Since: time.Now().Add(-span)})["mail"]
		require.Equal(t, []int64{100, 100}, []int64{status.Completed, status.Timed})
		require.InEpsilon(t, 100, status.MedianMs, 0.19)
		require.InEpsilon(t, 10_000, status.P95Ms, 0.19)
		require.EqualValues(t, 100, f.total(t.Context(), "mail", span))
		require.EqualValues(t, 101, f.total(t.Context(), "", span))
	}
	require.EqualValues(t, 40, f.total(featuretest.Granted(t, "inspect:shop.low"), "", time.Hour))
}

func TestOldFiguresLeaveTheListAndExpire(t *testing.T) {
	f := newFixture(t)
	fenced, _ := f.Lead(t)
	ageAndExpire := func(age string) {
		f.exec("update waggle.task_metric set bucket = bucket - interval '" + age + "'")
		_, _, err := Expire(t.Context(), f.env.DB, fenced)
		require.NoError(t, err)
	}
	f.complete(normal, "mail", 1, time.Second)
	f.flush()

	ageAndExpire("2 hours")
	require.Zero(t, f.status("mail"))
	require.EqualValues(t, 1, f.total(t.Context(), "", 3*time.Hour))
	ageAndExpire("6 hours")
	require.Equal(t, 1, f.count("task_metric"))
	ageAndExpire("8 days")
	require.Zero(t, f.count("task_metric"))
}

func TestAFlushOutlastsAFailureAndSkipsDeletedQueues(t *testing.T) {
	f := newFixture(t)
	f.complete(normal, "mail", 1, time.Second)
	f.complete("shop.low", "mail", 1, time.Second)
	f.must(f.env.Broker.DeleteQueue(t.Context(), tenant, "shop.low"))

	f.exec("alter table waggle.task_metric add constraint broken check (false)")
	require.Error(t, Flush(t.Context(), f.env.DB, f.env.Broker.TaskTally()))
	f.exec("alter table waggle.task_metric drop constraint broken")
	f.flush()

	require.Equal(t, 1, f.count("task_metric where minutes = 1"))
}
