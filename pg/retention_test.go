package pg_test

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg"
)

// logBundle is a queue with one partition, whose log the test writes by hand.
type logBundle struct {
	*reignBundle
	queue, partition int64
	next             int64
}

func newLog(t *testing.T, options string) *logBundle {
	t.Helper()
	b := &logBundle{reignBundle: newReign(t)}
	b.queue, b.partition = b.addQueue("orders", options)
	return b
}

func (b *logBundle) addQueue(name, options string) (queue, partition int64) {
	b.Helper()
	b.queryRow("insert into waggle.queue (tenant, name, options) values ($1, $2, $3) returning id", []any{&queue},
		uuid.New(), name, json.RawMessage(options))
	return queue, b.addPartition(queue, "Default")
}

func (b *logBundle) addPartition(queue int64, name string) (partition int64) {
	b.Helper()
	b.queryRow("insert into waggle.partition (queue_id, name) values ($1, $2) returning id", []any{&partition}, queue, name)
	return partition
}

// segment appends ten records of the given age to the partition of the bundle.
func (b *logBundle) segment(age time.Duration) (base int64) {
	b.Helper()
	base = b.next
	b.segmentIn(b.partition, base, age)
	b.next += 10
	return base
}

func (b *logBundle) segmentIn(partition, base int64, age time.Duration) {
	b.Helper()
	b.exec(`insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
		values ($1, $2, clock_timestamp() - make_interval(secs => $3), 10, 1, '\x00', '\x01')`, partition, base, age.Seconds())
}

// group makes a group with a cursor in the partition of the bundle.
func (b *logBundle) group(name string, committed int64) (cursor int64) {
	b.Helper()
	b.queryRow(`with g as (insert into waggle.consumer_group (queue_id, name, registered_at) values ($1, $2, now()) returning id)
		insert into waggle.cursor (partition_id, group_id, committed, attempt, attempt_offset, retry)
		select $3, id, $4::bigint, 3, $4::bigint + 1, 2 from g returning id`, []any{&cursor}, b.queue, name, b.partition, committed)
	return cursor
}

func (b *logBundle) committed(cursor int64) (committed int64) {
	b.Helper()
	b.queryRow("select committed from waggle.cursor where id = $1", []any{&committed}, cursor)
	return committed
}

// log renders the rows of the partition: base offset, and whether there is still a body.
func (b *logBundle) log() string {
	b.Helper()
	rows, err := b.db.Pool().Query(b.ctx,
		"select base_offset, body is not null from waggle.segment where partition_id = $1 order by base_offset", b.partition)
	require.NoError(b, err)
	out := ""
	var base int64
	var body bool
	_, err = pgx.ForEachRow(rows, []any{&base, &body}, func() error {
		state := "ids"
		if body {
			state = "body"
		}
		out += fmt.Sprintf("%d:%s ", base, state)
		return nil
	})
	require.NoError(b, err)
	return out
}

func (b *logBundle) logStart() (live int64) {
	b.Helper()
	b.queryRow("select coalesce((select live_offset from waggle.log_start where partition_id = $1), 0)", []any{&live}, b.partition)
	return live
}

func (b *logBundle) run() pg.RetentionReport {
	b.Helper()
	report, err := b.fenced.Retention().Run(b.ctx)
	require.NoError(b, err)
	return report
}

// begin starts a transaction that ends with the test at the latest. An open one would keep the pool from closing.
func (b *logBundle) begin() pgx.Tx {
	b.Helper()
	tx, err := b.db.Pool().Begin(b.ctx)
	require.NoError(b, err)
	b.Cleanup(func() { _ = tx.Rollback(context.Background()) })
	return tx
}

// runBehind runs retention until it waits for the transaction, which is committed then.
func (b *logBundle) runBehind(tx pgx.Tx) pg.RetentionReport {
	b.Helper()
	var report pg.RetentionReport
	done := make(chan error, 1)
	go func() {
		var err error
		report, err = b.fenced.WithLongTimeouts().Retention().Run(b.ctx)
		done <- err
	}()

	const isAwaited = `select exists (
		select from pg_locks where not granted and pg_backend_pid() = any(pg_blocking_pids(pid)))`
	testkit.Eventually(b, "retention waits for the transaction", func() bool {
		require.Empty(b, done, "the run ended without waiting")
		return scan[bool](b.T, tx, isAwaited)
	})
	require.NoError(b, tx.Commit(b.ctx))

	require.NoError(b, <-done)
	return report
}

const (
	minute = time.Minute
	hour   = time.Hour
)

func TestRetentionRules(t *testing.T) {
	t.Parallel()
	type setUp struct {
		name    string
		options string
		ages    []time.Duration
		// cursors of registered groups, by what they have committed.
		cursors []int64
		// absent adds a registered group that has no cursor here, pinned one that is not registered.
		absent, pinned bool
		log            string
		start          int64
	}
	for _, test := range []setUp{
		{
			name:    "retentionSeconds takes what is older, consumed or not, and keeps ids within the window",
			options: `{"retentionEnabled":true,"retentionSeconds":600}`,
			ages:    []time.Duration{2 * hour, 20 * minute, 5 * minute},
			cursors: []int64{-1},
			log:     "10:ids 20:body ", start: 20,
		}, {
			name:    "retentionSeconds needs no consumer",
			options: `{"retentionEnabled":true,"retentionSeconds":600}`,
			ages:    []time.Duration{20 * minute, 5 * minute},
			log:     "0:ids 10:body ", start: 10,
		}, {
			name:    "retentionEnabled gates retentionSeconds and completedRetentionSeconds",
			options: `{"retentionEnabled":false,"retentionSeconds":1,"completedRetentionSeconds":1}`,
			ages:    []time.Duration{2 * hour, hour},
			cursors: []int64{19},
			log:     "0:body 10:body ",
		}, {
			name:    "the last row of a partition stays however old it is",
			options: `{"retentionEnabled":true,"retentionSeconds":60}`,
			ages:    []time.Duration{5 * hour, 4 * hour},
			log:     "10:ids ", start: 20,
		}, {
			name:    "completedRetentionSeconds takes what all groups have consumed",
			options: `{"retentionEnabled":true,"completedRetentionSeconds":60}`,
			ages:    []time.Duration{40 * minute, 30 * minute, 20 * minute, 10 * time.Second},
			cursors: []int64{39, 19},
			log:     "0:ids 10:ids 20:body 30:body ", start: 20,
		}, {
			name:    "completedRetentionSeconds works on whole segments",
			options: `{"retentionEnabled":true,"completedRetentionSeconds":60}`,
			ages:    []time.Duration{40 * minute, 30 * minute},
			cursors: []int64{18},
			log:     "0:ids 10:body ", start: 10,
		}, {
			name:    "completedRetentionSeconds waits its time",
			options: `{"retentionEnabled":true,"completedRetentionSeconds":1800}`,
			ages:    []time.Duration{40 * minute, 20 * minute},
			cursors: []int64{19},
			log:     "0:ids 10:body ", start: 10,
		}, {
			name:    "a registered group without a cursor has consumed nothing",
			options: `{"retentionEnabled":true,"completedRetentionSeconds":60}`,
			ages:    []time.Duration{40 * minute, 30 * minute},
			cursors: []int64{19}, absent: true,
			log: "0:body 10:body ",
		}, {
			name:    "a group that was never registered and has no cursor does not count",
			options: `{"retentionEnabled":true,"completedRetentionSeconds":60}`,
			ages:    []time.Duration{40 * minute, 30 * minute},
			cursors: []int64{9}, pinned: true,
			log: "0:ids 10:body ", start: 10,
		}, {
			name:    "a partition without a cursor keeps its data under completedRetentionSeconds",
			options: `{"retentionEnabled":true,"completedRetentionSeconds":60}`,
			ages:    []time.Duration{40 * minute, 30 * minute},
			log:     "0:body 10:body ",
		}, {
			name:    "maxWaitTimeSeconds takes what is not consumed, without retentionEnabled",
			options: `{"maxWaitTimeSeconds":900}`,
			ages:    []time.Duration{40 * minute, 30 * minute, 10 * minute},
			cursors: []int64{9},
			log:     "0:ids 10:ids 20:body ", start: 20,
		}, {
			name:    "maxWaitTimeSeconds leaves what is consumed",
			options: `{"maxWaitTimeSeconds":900}`,
			ages:    []time.Duration{40 * minute, 30 * minute, 10 * minute},
			cursors: []int64{19},
			log:     "0:body 10:body 20:body ",
		}, {
			name:    "maxWaitTimeSeconds counts what one of two groups has not consumed",
			options: `{"maxWaitTimeSeconds":900}`,
			ages:    []time.Duration{40 * minute, 30 * minute, 10 * minute},
			cursors: []int64{29, 14},
			log:     "0:ids 10:ids 20:body ", start: 20,
		}, {
			name:    "maxWaitTimeSeconds takes what nobody consumes",
			options: `{"maxWaitTimeSeconds":900}`,
			ages:    []time.Duration{40 * minute, 10 * minute},
			log:     "0:ids 10:body ", start: 10,
		}, {
			name:    "the greatest of the rules decides",
			options: `{"retentionEnabled":true,"retentionSeconds":2100,"completedRetentionSeconds":60,"maxWaitTimeSeconds":3000}`,
			ages:    []time.Duration{40 * minute, 30 * minute, 20 * minute},
			cursors: []int64{19},
			log:     "0:ids 10:ids 20:body ", start: 20,
		}, {
			name:    "a longer de-duplication window keeps ids longer",
			options: `{"retentionEnabled":true,"retentionSeconds":60,"dedupWindowSeconds":14400}`,
			ages:    []time.Duration{5 * hour, 3 * hour, 0},
			log:     "10:ids 20:body ", start: 20,
		}, {
			name:    "a shorter window keeps ids for 900 s",
			options: `{"retentionEnabled":true,"retentionSeconds":60,"dedupWindowSeconds":0}`,
			ages:    []time.Duration{20 * minute, 14 * minute, 0},
			log:     "10:ids 20:body ", start: 20,
		}, {
			name:    "an unknown retention option keeps everything",
			options: `{"retentionEnabled":true,"retentionSeconds":60,"retentionOfTomorrow":1}`,
			ages:    []time.Duration{2 * hour, hour},
			log:     "0:body 10:body ",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			b := newLog(t, test.options)
			for _, age := range test.ages {
				b.segment(age)
			}
			for i, committed := range test.cursors {
				b.group(fmt.Sprintf("g%d", i), committed)
			}
			if test.absent {
				b.exec("insert into waggle.consumer_group (queue_id, name, registered_at) values ($1, 'absent', now())", b.queue)
			}
			if test.pinned {
				b.exec("insert into waggle.consumer_group (queue_id, name) values ($1, 'pinned')", b.queue)
			}
			report := b.run()
			require.Equal(t, test.log, b.log())
			require.Equal(t, test.start, b.logStart())
			require.Zero(t, b.run().Rows(), "a second run finds nothing")
			require.False(t, report.More)
		})
	}
}

func TestRetentionReportsSkippedQueues(t *testing.T) {
	t.Parallel()
	b := newLog(t, `{"maxWaitTimeSeconds":60,"retentionNovelty":1,"unknownElsewhere":true}`)
	b.segment(hour)
	report := b.run()
	require.Len(t, report.Skipped, 1)
	require.Equal(t, "orders", report.Skipped[0].Queue)
	require.Contains(t, report.Skipped[0].Reason, "retentionNovelty")
	require.Equal(t, "0:body ", b.log())
}

func TestRetentionMovesCursorsThatFellBehind(t *testing.T) {
	t.Parallel()
	b := newLog(t, `{"retentionEnabled":true,"retentionSeconds":600}`)
	b.segment(2 * hour)
	b.segment(hour)
	b.segment(0)
	idle, expired, leased, ahead := b.group("idle", -1), b.group("expired", 4), b.group("leased", 4), b.group("ahead", 25)
	lease := `update waggle.cursor set lease = gen_random_uuid(), batch_end = 9, lease_expires_at = clock_timestamp() + make_interval(secs => $2) where id = $1`
	b.exec(lease, expired, -60.0)
	b.exec(lease, leased, 60.0)

	require.EqualValues(t, 2, b.run().Moved)
	require.EqualValues(t, 19, b.committed(idle))
	require.EqualValues(t, 19, b.committed(expired))
	require.EqualValues(t, 4, b.committed(leased), "a live lease is left to its consumer")
	require.EqualValues(t, 25, b.committed(ahead))
	require.Equal(t, 2, b.count("from waggle.cursor where id = any ($1) and attempt = 0 and retry = 0 and lease is null and batch_end is null",
		[]int64{idle, expired}))
}

func TestRetentionWorksThroughABacklogInBoundedSteps(t *testing.T) {
	t.Parallel()
	b := newLog(t, `{"retentionEnabled":true,"retentionSeconds":600}`)
	b.exec(`insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
		select $1, n * 10, clock_timestamp() - interval '3 hours', 10, 1, '\x00', '\x01' from generate_series(0, 1499) n`, b.partition)
	b.next = 15000
	b.segment(0)
	retention := b.fenced.Retention()
	var deleted, steps int64
	for more := true; more; {
		report, err := retention.Run(b.ctx)
		require.NoError(t, err)
		deleted, steps, more = deleted+report.Deleted, steps+report.ByQueue[b.queue].Steps, report.More
	}
	require.EqualValues(t, 1500, deleted)
	require.EqualValues(t, 3, steps, "a partition that is alone gets all 512 segments of a step")
	require.Equal(t, "15000:body ", b.log())
	require.EqualValues(t, 15000, b.logStart())
}

func TestRetentionTwiceAtOnce(t *testing.T) {
	t.Parallel()
	b := newLog(t, `{"retentionEnabled":true,"retentionSeconds":600}`)
	var cursors []int64
	for n := range 20 {
		b.partition, b.next = b.addPartition(b.queue, fmt.Sprint(n)), 0
		for range 40 {
			b.segment(2 * hour)
		}
		b.segment(time.Second)
		cursors = append(cursors, b.group(fmt.Sprint("g", n), -1))
	}
	var group sync.WaitGroup
	var mu sync.Mutex
	var deleted int64
	for range 4 {
		group.Go(func() {
			retention := b.fenced.Retention()
			for range 3 {
				report, err := retention.Run(b.ctx)
				mu.Lock()
				deleted += report.Deleted
				mu.Unlock()
				if err != nil {
					t.Errorf("run: %v", err)
				}
			}
		})
	}
	group.Wait()
	require.EqualValues(t, 20*40, deleted, "no segment is counted twice")
	require.Equal(t, 20, b.count("from waggle.log_start where live_offset = 400"))
	require.Equal(t, 20, b.count("from waggle.cursor where committed = 399 and id = any ($1)", cursors))
}

func TestRetentionSkipsAPartitionThatIsHeld(t *testing.T) {
	t.Parallel()
	b := newLog(t, `{"retentionEnabled":true,"retentionSeconds":600}`)
	b.segment(2 * hour)
	b.segment(0)
	tx := b.begin()
	_, err := tx.Exec(b.ctx, "select from waggle.partition where id = $1 for no key update", b.partition)
	require.NoError(t, err)
	report := b.run()
	require.Zero(t, report.Rows())
	require.False(t, report.More, "there is no hurry")
	// Those that are due together with it do not wait for it either.
	for n := range 20 {
		beside := b.addPartition(b.queue, fmt.Sprint("beside", n))
		b.segmentIn(beside, 0, 2*hour)
		b.segmentIn(beside, 10, 0)
	}
	require.EqualValues(t, 20, b.run().Rows())
	require.NoError(t, tx.Rollback(b.ctx))
	require.EqualValues(t, 1, b.run().Rows())
}

func TestOneFailingPartitionDoesNotStopRetention(t *testing.T) {
	t.Parallel()
	b := newLog(t, `{"retentionEnabled":true,"retentionSeconds":7200,"dedupWindowSeconds":1}`)
	b.segment(3 * hour)
	behind := b.addPartition(b.queue, "behind")
	b.segmentIn(behind, 0, 3*hour)
	b.segmentIn(behind, 10, 3*hour)
	b.exec(fmt.Sprintf("alter table waggle.log_start add constraint broken check (partition_id <> %d)", b.partition))
	report, err := b.fenced.Retention().Run(b.ctx)
	require.ErrorContains(t, err, fmt.Sprintf("partition %d", b.partition))
	require.EqualValues(t, 2, report.Rows())
	require.Equal(t, 1, b.count("from waggle.log_start where partition_id = $1 and live_offset = 20", behind))

	b.exec("alter table waggle.log_start drop constraint broken")
	require.EqualValues(t, 1, b.run().Rows())
	for _, base := range []int64{20, 30} {
		b.segmentIn(b.partition, base, 0)
		b.segmentIn(behind, base, 0)
	}
	b.exec(fmt.Sprintf(`create function waggle.broken() returns trigger language plpgsql as $$ begin raise 'broken'; end $$;
		create trigger broken before delete on waggle.segment for each row when (old.partition_id = %d) execute function waggle.broken()`, b.partition))
	rows, _, err := b.fenced.Retention().Forget(b.ctx)
	require.ErrorContains(t, err, fmt.Sprintf("partition %d", b.partition))
	require.NotZero(t, rows)
}

// The walk comes to the last partition again and again, and never round to the first.
func TestABusyPartitionDoesNotWaitForTheWalk(t *testing.T) {
	t.Parallel()
	b := newLog(t, `{"retentionEnabled":true,"retentionSeconds":600}`)
	b.exec(`insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
		select $1, n, now() - interval '2 hours', 1, 1, '\x00', '\x01' from generate_series(0, 10999) n`, b.partition) // more than one visit takes
	b.exec("insert into waggle.partition (queue_id, name) select $1, n::text from generate_series(1, 2000) n", b.queue)
	last := b.addPartition(b.queue, "last")
	b.segmentIn(last, 0, 2*hour)
	b.exec(fmt.Sprintf(`create function waggle.full() returns trigger language plpgsql as $$ begin raise 'full' using errcode = 'disk_full'; end $$;
		create trigger broken before insert on waggle.log_start for each row when (new.partition_id = %d) execute function waggle.full()`, last))
	retention := b.fenced.Retention()
	var err error
	for err == nil {
		_, err = retention.Run(b.ctx)
	}
	require.ErrorContains(t, err, fmt.Sprintf("partition %d: ", last))
	require.EqualValues(t, 11000, b.logStart())
}

// A look at many partitions of a queue with many groups takes longer than a job's statement may.
func TestRetentionLooksAtFewerPartitionsWhenThatIsSlow(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	b := newLog(t, `{"retentionEnabled":true,"completedRetentionSeconds":600}`)
	for n := range 59 {
		b.segmentIn(b.addPartition(b.queue, fmt.Sprint(n)), 0, hour)
	}
	b.segment(hour)
	b.exec("insert into waggle.consumer_group (queue_id, name, registered_at) select $1, n::text, now() from generate_series(1, 10) n", b.queue)
	b.exec("insert into waggle.cursor (partition_id, group_id, committed) select p.id, g.id, 9 from waggle.partition p, waggle.consumer_group g")
	b.exec("create policy slow on waggle.cursor using (pg_sleep(0.001) is not null)")
	b.exec("alter table waggle.cursor enable row level security, force row level security")
	var rows int64
	retention := b.fenced.Retention()
	for more := true; more; {
		report, err := retention.Run(b.ctx)
		require.NoError(t, err)
		rows, more = rows+report.Rows(), report.More
	}
	require.EqualValues(t, 60, rows)
}

func TestRetentionGoesPastAPartitionThatIsSlowAlone(t *testing.T) {
	t.Parallel()
	b := newLog(t, `{"retentionEnabled":true,"retentionSeconds":600}`)
	b.segment(0)
	last := b.addPartition(b.queue, "last")
	b.segmentIn(last, 0, hour/2)
	b.segmentIn(last, 10, 0)
	b.exec(fmt.Sprintf("create policy slow on waggle.segment using (partition_id <> %d or pg_sleep(2) is not null)", b.partition))
	b.exec("alter table waggle.segment enable row level security, force row level security")
	retention := b.fenced.Retention()
	var err error
	var emptied int64
	for more := true; more; {
		var report pg.RetentionReport
		report, err = retention.Run(b.ctx)
		emptied, more = emptied+report.Emptied, report.More
	}
	require.ErrorContains(t, err, "find retention candidates")
	require.EqualValues(t, 1, emptied)
}

func TestForgetGoesPastAPartitionThatIsSlowAlone(t *testing.T) {
	t.Parallel()
	b := newLog(t, "{}")
	b.segment(0)
	last := b.addPartition(b.queue, "last")
	b.segmentIn(last, 0, 2*hour)
	b.segmentIn(last, 10, 0)
	b.exec("update waggle.segment set body = null where partition_id = $1 and base_offset = 0", last)
	b.exec("insert into waggle.log_start (partition_id, live_offset) values ($1, 0), ($2, 10)", b.partition, last)
	b.exec(fmt.Sprintf("create policy slow on waggle.segment using (partition_id <> %d or pg_sleep(2) is not null)", b.partition))
	b.exec("alter table waggle.segment enable row level security, force row level security")
	retention := b.fenced.Retention()
	var err error
	var forgotten int64
	for more := true; more; {
		var rows int64
		rows, more, err = retention.Forget(b.ctx)
		forgotten += rows
	}
	require.ErrorContains(t, err, "find expired deduplication ids")
	require.EqualValues(t, 1, forgotten)
}

// Reading the options of all queues takes longer than a job's statement may.
func TestRetentionOfVeryManyQueues(t *testing.T) {
	t.Parallel()
	b := newReign(t)
	b.exec(`with q as (insert into waggle.queue (tenant, name, options)
		select gen_random_uuid(), 'orders', '{"retentionEnabled":true,"retentionSeconds":600}' from generate_series(1, 1100) returning id)
		insert into waggle.partition (queue_id, name) select id, 'Default' from q`)
	b.exec(`insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
		select min(id), 0, now() - interval '1 hour', 1, 1, '\x00', '\x01' from waggle.partition`)
	b.exec("create policy slow on waggle.queue using (pg_sleep(0.001) is not null)")
	b.exec("alter table waggle.queue enable row level security, force row level security")
	retention := b.fenced.Retention()
	for rows := int64(0); rows == 0; {
		report, err := retention.Run(b.ctx)
		require.NoError(t, err)
		rows = report.Rows()
	}
}

func TestRetentionLeavesQueuesConfiguredMeanwhile(t *testing.T) {
	t.Parallel()
	b := newLog(t, `{"retentionEnabled":true,"retentionSeconds":600}`)
	b.segment(2 * hour)
	b.segment(0)
	// The partition is held while the walk reads the rules, and the queue is configured before it is let go.
	tx := b.begin()
	_, err := tx.Exec(b.ctx, "update waggle.queue set options = '{}', version = version + 1")
	require.NoError(t, err)
	_, err = tx.Exec(b.ctx, "select from waggle.partition where id = $1 for no key update", b.partition)
	require.NoError(t, err)
	require.Zero(t, b.runBehind(tx).Rows())
	require.Equal(t, "0:body 10:body ", b.log())
}

// The records job writes segments, too, and does not lock their partitions.
func TestRetentionTakesASegmentThatWasRewrittenMeanwhile(t *testing.T) {
	t.Parallel()
	b := newLog(t, `{"retentionEnabled":true,"retentionSeconds":600}`)
	b.segment(hour / 2)
	b.segment(0)
	tx := b.begin()
	const rewrite = `update waggle.segment set body = '\x02' where partition_id = $1 and base_offset = 0`
	_, err := tx.Exec(b.ctx, rewrite, b.partition)
	require.NoError(t, err)
	require.EqualValues(t, 1, b.runBehind(tx).Emptied)
	require.Equal(t, "0:ids 10:body ", b.log())
}

func scan[T any](t *testing.T, tx pgx.Tx, sql string) (value T) {
	t.Helper()
	require.NoError(t, tx.QueryRow(t.Context(), sql).Scan(&value))
	return value
}
