package pg_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/sweep"
	"waggle/internal/testkit"
)

func TestRetentionFindsWorkAmongIdlePartitionsInOneRound(t *testing.T) {
	t.Parallel()
	b := newLog(t, `{"retentionEnabled": true, "retentionSeconds": 3600}`)
	b.exec("insert into waggle.partition (queue_id, name) select $1, generate_series(1, 1500)", b.queue)
	b.exec("update waggle.statistics_pass set rounds = 1, appended = now()")

	_, consumed := b.addQueue("consumed", `{"retentionEnabled": true, "completedRetentionSeconds": 60}`)
	b.segmentIn(consumed, 0, time.Hour)
	_, configured := b.addQueue("configured", `{}`)
	b.segmentIn(configured, 0, time.Hour)
	appended, unreported := b.addPartition(b.queue, "appended"), b.addPartition(b.queue, "unreported")

	retention, statistics := b.fenced.Retention(), b.fenced.Statistics()
	round := func() int64 {
		_, err := statistics.Pass(b.ctx)
		require.NoError(t, err)
		report, err := retention.Run(b.ctx)
		require.NoError(t, err)
		return report.Rows()
	}
	require.Zero(t, round())

	b.segmentIn(unreported, 0, 2*time.Hour)
	require.Zero(t, round(), "idle partitions are not examined")

	b.exec("insert into waggle.cursor (partition_id, group_id, committed) values ($1, 1, 9)", consumed)
	require.NoError(t, b.db.Touch(b.ctx, []int64{consumed}))
	require.EqualValues(t, 1, round(), "a cursor has moved")

	b.exec(`update waggle.queue set options = '{"maxWaitTimeSeconds": 1}', version = 2 where name = 'configured'`)
	require.EqualValues(t, 1, round(), "a queue has got a rule")

	const soon = 300 * time.Millisecond
	b.segmentIn(appended, 0, time.Hour-soon)
	require.NoError(t, b.db.Touch(b.ctx, []int64{appended}))
	early := round()
	testkit.AwaitTime(time.Now().Add(soon))
	require.EqualValues(t, 1, early+round(), "a segment has become old")

	testkit.Eventually(t, "the small pages have reached the last partition", func() bool { return round() == 1 })
}

func TestTheStatisticsPassSkipsNoLateTouch(t *testing.T) {
	t.Parallel()
	b := newLog(t, "{}")
	statistics := b.fenced.Statistics()
	pass := func() {
		_, err := statistics.Pass(b.ctx)
		require.NoError(t, err)
		require.Zero(t, b.count("from waggle.touched"))
	}

	late := b.begin()
	_, err := late.Exec(b.ctx, "insert into waggle.touched (partition_id) values ($1)", b.partition)
	require.NoError(t, err)
	require.NoError(t, b.db.Touch(b.ctx, []int64{b.partition}))
	pass()

	require.NoError(t, late.Commit(b.ctx))
	pass()
}

func TestCleaningDeadLettersVisitsEveryQueueInTurn(t *testing.T) {
	t.Parallel()
	b := newLog(t, "{}")
	ctx := sweep.WithPositions(b.ctx)
	b.exec(`insert into waggle.dead_letter (queue_id, partition_id, group_name, record_offset, message_id,
			transaction_id, payload, error, retry_count, pushed_at)
		select n, n, 'g', 0, gen_random_uuid(), '', '', '', 0, now() from generate_series(1, 700) n`)
	const age = "update waggle.dead_letter set failed_at = now() - interval '1 day' where queue_id = any ($1)"
	clean := func() int {
		rows, more, err := b.fenced.CleanDeadLetters(ctx, time.Hour)
		require.NoError(t, err)
		require.False(t, more)
		return int(rows)
	}

	b.exec(age, []int{500, 501})
	require.Equal(t, 2, clean(), "the first run visits all queues")

	b.exec(age, []int{1, 699, 700})
	require.Equal(t, 1, clean())
	require.Equal(t, 2, clean())
}
