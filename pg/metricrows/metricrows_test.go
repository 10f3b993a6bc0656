package metricrows_test

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/reigntest"
	"waggle/pg/metricrows"
)

// Sums of hours say what their minutes said, however often they are made, and old rows go.
func TestMetricsAreRolledUpAndForgotten(t *testing.T) {
	t.Parallel()
	b := reigntest.New(t)
	tenant := uuid.New()
	var queue int64
	b.QueryRow(`insert into waggle.queue (tenant, name) values ($1, 'q') returning id`, []any{&queue}, tenant)
	for range 2 { // twice in one minute is added up
		queues := []metricrows.QueueActivity{
			{Queue: queue, PushMessages: 3, LagCount: 1, LagSumMillis: 7, LagMaxMillis: 7, Parked: 2},
		}
		self := metricrows.BrokerActivity{Samples: 1, Memory: 10}
		require.NoError(t, metricrows.WriteMetrics(b.Context(), b.DB, "b1", queues, self))
	}
	require.Equal(t, 1, b.Count("from waggle.queue_metric where push_messages = 6 and lag_max_ms = 7 and parked = 2"))
	require.NoError(t, metricrows.WriteMetrics(b.Context(), b.DB, "b2", []metricrows.QueueActivity{
		{Queue: queue, PushRequests: 1, PushMessages: 2, PopRequests: 3, PopMessages: 4, AckRequests: 5, AckSuccess: 6, AckFailed: 7, DeadLetters: 8, Conflated: 9},
		{Queue: queue + 1, DeadLetters: 1},
	}, metricrows.BrokerActivity{Samples: 1, DBErrors: 2, Transactions: 3}))
	require.NoError(t,
		metricrows.WriteMetrics(b.Context(), b.DB, "b2", nil, metricrows.BrokerActivity{Transactions: 1}))
	ever := metricrows.ClusterTotals{
		PushRequests: 1, PushMessages: 8, PopRequests: 3, PopMessages: 4, AckRequests: 5, AckSuccess: 6, AckFailed: 7,
		Transactions: 4, DeadLetters: 9, DBErrors: 2,
	}
	totals, err := metricrows.ReadClusterTotals(b.Context(), b.DB)
	require.NoError(t, err)
	require.Equal(t, ever, totals)
	b.Exec("delete from waggle.queue_metric where minutes = 1 and broker = 'b2'")
	// 48 hours of minutes, ending two hours ago.
	b.Exec(`insert into waggle.queue_metric (minutes, bucket, queue_id, broker, push_messages, lag_max_ms)
		select 1, date_trunc('hour', clock_timestamp()) - make_interval(mins => 120 + g), $1, 'b' || g % 3, 1, g from generate_series(1, 48 * 60) g`, queue)
	b.Exec(`insert into waggle.broker_metric (minutes, bucket, broker, samples)
		select 1, date_trunc('hour', clock_timestamp()) - make_interval(mins => 120 + g), 'b', 1 from generate_series(1, 48 * 60) g`)
	now := time.Now()
	read := func(minutes int) (sum, highest int64) {
		points, err := metricrows.QueueSeries(b.Context(), b.DB, metricrows.SeriesFilter{
			Minutes: minutes, Step: 60, From: now.Add(-100 * time.Hour), To: now.Add(time.Hour), Tenant: &tenant, ByQueue: true,
		})
		require.NoError(t, err)
		for _, p := range points {
			require.Equal(t, "q", p.Name)
			sum, highest = sum+p.PushMessages, max(highest, p.LagMaxMillis)
		}
		return sum, highest
	}
	sum, highest := read(1)
	require.EqualValues(t, 48*60+6, sum)
	for range 3 {
		for more := true; more; {
			var err error
			_, more, err = metricrows.RollUpMetrics(b.Context(), b.Fenced)
			require.NoError(t, err)
		}
		again, peak := read(60)
		require.Equal(t, sum, again, "with the minutes that are not summed up yet")
		require.Equal(t, highest, peak)
	}
	require.Equal(t, 48*3, b.Count("from waggle.queue_metric where minutes = 60"))
	// A read of days touches the sums and the last minutes, whatever else is stored.
	var plan string
	rows, err := b.DB.Pool().Query(b.Context(), `explain (analyze, buffers off, costs off, timing off, summary off)
		select * from waggle.queue_metric where minutes = 60 and bucket >= now() - interval '30 days'`)
	require.NoError(t, err)
	for rows.Next() {
		var line string
		require.NoError(t, rows.Scan(&line))
		plan += line
	}
	require.NoError(t, rows.Err())
	require.Contains(t, plan, "rows=144")

	for more := true; more; {
		_, more, err = metricrows.CleanMetrics(b.Context(), b.Fenced, 24*time.Hour)
		require.NoError(t, err)
	}
	require.Zero(t, b.Count(
		"from waggle.queue_metric where minutes > 0 and bucket < clock_timestamp() - interval '24 hours 1 minute'"))
	require.Zero(t, b.Count(
		"from waggle.broker_metric where minutes > 0 and bucket < clock_timestamp() - interval '24 hours 1 minute'"))
	require.NotZero(t, b.Count("from waggle.queue_metric where minutes = 1"))
	totals, err = metricrows.ReadClusterTotals(b.Context(), b.DB)
	require.NoError(t, err)
	require.Equal(t, ever, totals, "what was ever done is not forgotten")
}

// Nobody led for days, or nothing was done.
func TestMetricsAreRolledUpAfterAGap(t *testing.T) {
	t.Parallel()
	b := reigntest.New(t)
	b.Exec(`insert into waggle.queue_metric (minutes, bucket, queue_id, broker, push_messages)
		select 1, date_trunc('hour', clock_timestamp()) - make_interval(hours => h), 1, 'b', 1 from unnest('{90, 89, 50, 3}'::int[]) h`)
	calls := 0
	for more := true; more; calls++ {
		var err error
		_, more, err = metricrows.RollUpMetrics(b.Context(), b.Fenced)
		require.NoError(t, err)
		require.Less(t, calls, 5)
	}
	require.Equal(t, 4, b.Count("from waggle.queue_metric where minutes = 60 and push_messages = 1"))
}

// The clock of the server was ahead for a while.
func TestMetricsAreRolledUpBeforeAnHourToCome(t *testing.T) {
	t.Parallel()
	b := reigntest.New(t)
	var queue int64
	b.QueryRow(`insert into waggle.queue (tenant, name) values ($1, 'q') returning id`, []any{&queue}, uuid.New())
	b.Exec(`insert into waggle.queue_metric (minutes, bucket, queue_id, broker, push_messages)
		select m, date_trunc('hour', clock_timestamp()) + make_interval(hours => h), $1, 'b', 1
		from unnest('{60, 1, 1}'::int[], '{5, -3, -2}'::int[]) r (m, h)`, queue)
	past := metricrows.SeriesFilter{Minutes: 60, Step: 60, From: time.Now().Add(-24 * time.Hour), To: time.Now()}
	points, err := metricrows.QueueSeries(b.Context(), b.DB, past)
	require.NoError(t, err)
	require.Len(t, points, 2, "what is not summed up yet is read")
	b.Exec(`insert into waggle.broker_metric (minutes, bucket, broker, samples)
		select m, date_trunc('hour', clock_timestamp()) + make_interval(hours => h), 'b', 1
		from unnest('{60, 60, 1, 1}'::int[], '{5, 0, 0, -2}'::int[]) r (m, h)`)
	past.To = time.Now().Add(time.Hour)
	brokers, err := metricrows.BrokerSeries(b.Context(), b.DB, past)
	require.NoError(t, err)
	require.Len(t, brokers, 2)
	for _, hour := range brokers {
		require.EqualValues(t, 1, hour.Samples, "no hour counts twice")
	}
	for more := true; more; {
		_, more, err = metricrows.RollUpMetrics(b.Context(), b.Fenced)
		require.NoError(t, err)
	}
	require.Equal(t, 3, b.Count("from waggle.queue_metric where minutes = 60"))
}

// An hour of many queues takes longer to sum up than a job's statement may.
func TestMetricsOfManyQueuesAreRolledUpInParts(t *testing.T) {
	t.Parallel()
	b := reigntest.New(t)
	b.Exec(`insert into waggle.queue_metric (minutes, bucket, queue_id, broker, push_messages)
		select 1, date_trunc('hour', clock_timestamp()) - make_interval(mins => 120 - m), q, 'b', 1
		from generate_series(0, 59) m, generate_series(101, 108) q`)
	b.Exec(`create function waggle.slow() returns trigger language plpgsql as $$ begin perform pg_sleep(0.15);
		return new; end $$;
		create trigger slow before insert on waggle.queue_metric for each row execute function waggle.slow()`)
	rows, _, err := metricrows.RollUpMetrics(b.Context(), b.Fenced)
	require.NoError(t, err)
	require.EqualValues(t, 8, rows)
	require.Equal(t, 8, b.Count("from waggle.queue_metric where minutes = 60 and push_messages = 60"))
}

// A leader that fails or dies in the middle of an hour leaves the next one the rest of it, whatever came late is summed up after that.
func TestAnHourOfMetricsIsContinued(t *testing.T) {
	t.Parallel()
	b := reigntest.New(t)
	b.Exec(`insert into waggle.queue_metric (minutes, bucket, queue_id, broker, push_messages)
		select 1, date_trunc('hour', clock_timestamp()) - make_interval(mins => 120 - m), q, 'b' || k, 1
		from generate_series(0, 59) m, generate_series(101, 108) q, generate_series(1, 2) k`)
	b.Exec(`insert into waggle.broker_metric (minutes, bucket, broker, samples)
		select 1, date_trunc('hour', clock_timestamp()) - interval '2 hours', 'b1', 1`)
	// Slow enough for pieces of one queue.
	b.Exec(`create function waggle.fail() returns trigger language plpgsql as $$ begin
			perform pg_sleep(0.15);
			if new.queue_id = 105 then raise 'no more'; end if;
			return new;
		end $$;
		create trigger fail before insert on waggle.queue_metric for each row execute function waggle.fail()`)
	rows, _, err := metricrows.RollUpMetrics(b.Context(), b.Fenced)
	require.ErrorContains(t, err, "no more")
	require.EqualValues(t, 4*2, rows)
	b.Exec("drop trigger fail on waggle.queue_metric")

	b.Exec(`create function waggle.fail_last() returns trigger language plpgsql as $$ begin raise 'not these'; end $$;
		create trigger fail before insert on waggle.broker_metric for each row execute function waggle.fail_last()`)
	b.Enthrone(uuid.New())
	rows, _, err = metricrows.RollUpMetrics(b.Context(), b.Fenced)
	require.ErrorContains(t, err, "not these")
	require.EqualValues(t, 4*2, rows, "the other queues only")
	b.Exec("drop trigger fail on waggle.broker_metric")
	rows, more, err := metricrows.RollUpMetrics(b.Context(), b.Fenced)
	require.NoError(t, err)
	require.False(t, more)
	require.EqualValues(t, 1, rows, "the broker only")
	require.Equal(t, 8*2, b.Count("from waggle.queue_metric where minutes = 60 and push_messages = 60"))

	b.Exec("update waggle.queue_metric set push_messages = 2 where minutes = 1 and queue_id in (101, 108)")
	rows, _, err = metricrows.RollUpMetrics(b.Context(), b.Fenced)
	require.NoError(t, err)
	require.EqualValues(t, 8*2+1, rows)
	require.Equal(t, 2*2, b.Count("from waggle.queue_metric where minutes = 60 and push_messages = 120"))
}
