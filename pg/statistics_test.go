package pg_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	adminstore "waggle/feature/admin/store"
	"waggle/internal/testkit/longtest"
	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func (b *logBundle) refresh() {
	b.Helper()
	b.requireExactBetweenPasses()
	_, err := b.db.Statistics().Refresh(b.ctx)
	require.NoError(b, err)
}

// requireCounted compares the counters of all queues with a count of everything.
func (b *logBundle) requireCounted() {
	b.Helper()
	rows, err := b.db.Pool().Query(b.ctx, "select id from waggle.queue order by id")
	require.NoError(b, err)
	var queues []int64
	for rows.Next() {
		var id int64
		require.NoError(b, rows.Scan(&id))
		queues = append(queues, id)
	}
	require.NoError(b, rows.Err())
	live, err := adminstore.CountMessages(b.ctx, b.db, queues, false)
	require.NoError(b, err)
	kept, err := adminstore.ReadQueueCounts(b.ctx, b.db, queues)
	require.NoError(b, err)
	got := map[int64]adminstore.QueueCounts{}
	for _, k := range kept {
		got[k.Queue] = k
	}
	want := map[int64]adminstore.QueueCounts{}
	for _, l := range live {
		want[l.Queue] = adminstore.QueueCounts{
			Queue: l.Queue, Partitions: l.Partitions, Segments: l.Segments, Messages: l.Messages, Bytes: l.Bytes,
			Pending: l.Pending, Processing: l.Processing, Consumed: l.Consumed,
		}
	}
	require.Equal(b, want, got)
	var off int
	b.queryRow(`select count(*) from (
		select queue_id, count(*) n, sum(segments) s, sum(messages) m, sum(bytes) b, sum(pending) p, sum(consumed) c from waggle.partition_stat group by 1
	) x full join waggle.queue_stat q using (queue_id)
	where (x.n, x.s, x.m, x.b, x.p, x.c) is distinct from (q.partitions, q.segments, q.messages, q.bytes, q.pending, q.consumed)`, []any{&off})
	require.Zero(b, off, "sums of partitions")
}

func TestStatisticsFollowARandomHistory(t *testing.T) {
	t.Parallel()
	b := newLog(t, `{"retentionEnabled":true,"retentionSeconds":600}`)
	random := rand.New(rand.NewPCG(1, 2))
	type place struct{ queue, partition, next int64 }
	places := []*place{{queue: b.queue, partition: b.partition}}
	names := map[int64]string{b.queue: "orders"}
	groups := map[int64][]int64{}
	for round := range 60 {
		switch n := random.IntN(10); {
		case n == 0:
			name := fmt.Sprint("q", round)
			queue, partition := b.addQueue(name, `{"retentionEnabled":true,"retentionSeconds":600}`)
			names[queue] = name
			places = append(places, &place{queue: queue, partition: partition})
		case n == 1:
			of := places[random.IntN(len(places))]
			places = append(places, &place{queue: of.queue, partition: b.addPartition(of.queue, fmt.Sprint("p", round))})
		case n == 2:
			of := places[random.IntN(len(places))]
			var group int64
			b.queryRow(`insert into waggle.consumer_group (queue_id, name, registered_at) values ($1, $2, now()) returning id`,
				[]any{&group}, of.queue, fmt.Sprint("g", round))
			groups[of.queue] = append(groups[of.queue], group)
		case n == 3 && round > 20 && len(names) > 1:
			of := places[random.IntN(len(places))]
			var tenant uuid.UUID
			b.queryRow("select tenant from waggle.queue where id = $1", []any{(*[16]byte)(&tenant)}, of.queue)
			id, err := b.db.DeleteQueue(b.ctx, pg.QueueName{Tenant: tenant, Name: names[of.queue]})
			require.NoError(t, err)
			require.Equal(t, of.queue, id)
			delete(names, of.queue)
			var left []*place
			for _, p := range places {
				if p.queue != of.queue {
					left = append(left, p)
				}
			}
			places = left
		case n == 4:
			_, err := b.fenced.Retention().Run(b.ctx)
			require.NoError(t, err)
		case n < 7:
			of := places[random.IntN(len(places))]
			for _, group := range groups[of.queue] {
				committed := random.Int64N(of.next + 1)
				b.exec(`insert into waggle.cursor as c (partition_id, group_id, committed, lease_expires_at, batch_end)
					values ($1, $2, $3, case when $4 then now() + interval '1 hour' end, $3::bigint + 4)
					on conflict (partition_id, group_id) do update set committed = excluded.committed,
					lease_expires_at = excluded.lease_expires_at, batch_end = excluded.batch_end`,
					of.partition, group, committed-1, random.IntN(2) == 0)
			}
		default:
			of := places[random.IntN(len(places))]
			for range 1 + random.IntN(5) {
				age := time.Duration(0)
				if of.next < 50 {
					age = 2 * hour
				}
				b.segmentIn(of.partition, of.next, age)
				of.next += 10
			}
			if random.IntN(3) == 0 {
				require.NoError(t, b.db.Touch(b.ctx, []int64{of.partition}))
			}
		}
		if len(places) == 0 {
			queue, partition := b.addQueue(fmt.Sprint("again", round), "{}")
			names[queue] = fmt.Sprint("again", round)
			places = append(places, &place{queue: queue, partition: partition})
		}
		switch round % 4 {
		case 0:
			b.refresh()
			// Segments stamped in the past stand for old ones; a scan for what is new does not see them, so they were touched.
			for _, p := range places {
				require.NoError(t, b.db.Touch(b.ctx, []int64{p.partition}))
			}
			b.refresh()
			b.requireCounted()
		case 1:
			var both sync.WaitGroup
			for range 2 {
				both.Go(func() {
					if _, err := b.fenced.Statistics().Pass(b.ctx); err != nil {
						t.Errorf("pass: %v", err)
					}
				})
			}
			both.Wait()
		}
	}
}

func TestStatisticsFindWhatIsNew(t *testing.T) {
	t.Parallel()
	b := newLog(t, `{}`)
	for range 3 { // the first walk, and where news begin
		_, err := b.fenced.Statistics().Pass(b.ctx)
		require.NoError(t, err)
	}
	b.segment(0)
	b.segment(0)
	_, err := b.fenced.Statistics().Pass(b.ctx)
	require.NoError(t, err)
	counts, err := adminstore.ReadQueueCounts(b.ctx, b.db, []int64{b.queue})
	require.NoError(t, err)
	require.Equal(t, []adminstore.QueueCounts{{
		Queue: b.queue, Partitions: 1, Segments: 2, Messages: 20, Bytes: 2,
		Pending: 20,
	}}, counts)
}

// Counting many partitions of a queue with many groups takes longer than a job's statement may.
func TestStatisticsCountFewerPartitionsWhenThatIsSlow(t *testing.T) {
	t.Parallel()
	b := newLog(t, "{}")
	b.exec("insert into waggle.partition (queue_id, name) select $1, n::text from generate_series(1, 59) n", b.queue)
	b.exec(`insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
		select id, 0, clock_timestamp(), 10, 1, '\x00', '\x01' from waggle.partition`)
	b.exec("insert into waggle.consumer_group (queue_id, name, registered_at) select $1, n::text, now() from generate_series(1, 10) n", b.queue)
	b.exec("insert into waggle.cursor (partition_id, group_id, committed) select p.id, g.id, 3 from waggle.partition p, waggle.consumer_group g")
	b.exec("insert into waggle.touched (partition_id) select id from waggle.partition")
	b.exec("create policy slow on waggle.cursor using (pg_sleep(0.002) is not null)")
	b.exec("alter table waggle.cursor enable row level security, force row level security")
	_, err := b.fenced.Statistics().Pass(b.ctx)
	require.NoError(t, err)
	require.Zero(t, b.count("from waggle.touched"))
	b.exec("drop policy slow on waggle.cursor")
	b.exec("alter table waggle.cursor disable row level security")
	b.requireCounted()
}

func TestTouchedPartitionsDoNotGrowWithoutBound(t *testing.T) {
	t.Parallel()
	b := newLog(t, "{}")
	touch := func() int {
		require.NoError(t, b.db.Touch(b.ctx, []int64{b.partition, b.partition}))
		return b.count("from waggle.touched")
	}
	require.Equal(t, 2, touch())
	b.exec("alter table waggle.touched alter column id restart with 1000000")
	require.Equal(t, 4, touch())
	require.Equal(t, 4, touch(), "a million may wait")
	b.refresh()
	require.Equal(t, 2, touch())
}

func TestStatisticsGoPastAPartitionThatCannotBeCounted(t *testing.T) {
	t.Parallel()
	b := newLog(t, "{}")
	for n := range 9 {
		b.addPartition(b.queue, fmt.Sprint(n))
	}
	b.refresh()
	b.exec(`insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
		select id, 0, clock_timestamp(), 10, 1, '\x00', '\x01' from waggle.partition`)
	b.exec("insert into waggle.touched (partition_id) select id from waggle.partition")
	b.exec(fmt.Sprintf(`create function waggle.slow() returns trigger language plpgsql as $$ begin perform pg_sleep(5); return new; end $$;
		create trigger slow before update on waggle.partition_stat for each row when (new.partition_id = %d) execute function waggle.slow()`, b.partition))
	b.exec("update waggle.statistics_pass set pass_at = null")
	_, err := b.fenced.Statistics().Pass(b.ctx)
	require.ErrorContains(t, err, fmt.Sprintf("partitions starting at %d", b.partition))
	require.Equal(t, 9, b.count("from waggle.partition_stat where messages = 10"))
	require.Zero(t, b.count("from waggle.touched"))
	require.Equal(t, 1, b.count("from waggle.statistics_pass where pass_at is not null"), "the next pass goes on from here")
}

func TestStatisticsBeyondRetentionOfAnotherBuild(t *testing.T) {
	t.Parallel()
	b := newLog(t, `{}`)
	for range 4 {
		b.segment(hour)
	}
	b.refresh()
	// Taken by a build that leaves no word of it.
	b.exec("update waggle.segment set body = null where partition_id = $1 and base_offset < 20", b.partition)
	b.exec("insert into waggle.log_start (partition_id, live_offset) values ($1, 20)", b.partition)
	for range 2 {
		_, err := b.fenced.Statistics().Pass(b.ctx)
		require.NoError(t, err)
	}
	b.requireCounted()
}

// TestStatisticsCostNothingWhenNothingChanges: on a million idle segments a pass reads at most a hundred pages.
func TestStatisticsCostNothingWhenNothingChanges(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	b := newLog(t, `{}`)
	b.exec(`insert into waggle.partition (queue_id, name) select $1, 'p' || n from generate_series(1, 4000) n`, b.queue)
	b.exec(`insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
		select p.id, n * 10, clock_timestamp() - interval '1 day', 10, 1, '\x00', '\x01'
		from waggle.partition p cross join generate_series(0, 249) n where p.name <> 'Default'`)
	b.exec(`insert into waggle.consumer_group (queue_id, name, registered_at) values ($1, 'g', now())`, b.queue)
	b.exec(`insert into waggle.cursor (partition_id, group_id, committed)
		select p.id, g.id, 2499 from waggle.partition p, waggle.consumer_group g`)
	b.exec("vacuum analyze waggle.segment, waggle.partition, waggle.cursor")
	for more := true; more; {
		report, err := b.fenced.Statistics().Pass(b.ctx)
		require.NoError(t, err)
		more = report.More
	}
	b.exec("vacuum analyze waggle.partition_stat, waggle.touched, waggle.statistics_pass, waggle.queue_stat")
	var messages int64
	b.queryRow("select messages from waggle.queue_stat where queue_id = $1", []any{&messages}, b.queue)
	require.EqualValues(t, 10_000_000, messages)

	passes := func(n int) int {
		before := b.touchedBuffers()
		db, err := pg.Open(b.ctx, pg.Config{
			URL: b.url, MaxConns: 1, ApplicationName: "test",
			Knows: pg.Knows{System: schema.BuildKnows, Record: 1},
		})
		require.NoError(t, err)
		for range n {
			report, err := db.Fenced(b.reign).Statistics().Pass(b.ctx)
			require.NoError(t, err)
			require.False(t, report.More)
			require.Zero(t, report.Counted)
		}
		db.Close()
		return b.touchedBuffers() - before
	}
	// A connection's first passes also plan; an autovacuum in between would be counted, too.
	tries := []int{(passes(11) - passes(1)) / 10, (passes(11) - passes(1)) / 10, (passes(11) - passes(1)) / 10}
	slices.Sort(tries)
	buffers := tries[1]
	require.LessOrEqual(t, buffers, 100)
	require.Positive(t, buffers)
	t.Logf("a pass over 1,000,000 idle segments touches %d buffers", buffers)
}

// touchedBuffers is what all connections that have ended have touched, once the server has settled its books.
func (b *logBundle) touchedBuffers() (n int) {
	b.Helper()
	last := -1
	require.Eventually(b, func() bool {
		conn, err := pgtest.Connect(b.ctx, b.url)
		require.NoError(b, err)
		defer func() { _ = conn.Close(b.ctx) }()
		require.NoError(b, conn.QueryRow(b.ctx, `select sum(coalesce(heap_blks_read, 0) + coalesce(heap_blks_hit, 0) + coalesce(idx_blks_read, 0)
			+ coalesce(idx_blks_hit, 0) + coalesce(toast_blks_read, 0) + coalesce(toast_blks_hit, 0))
			from pg_statio_all_tables where schemaname = 'waggle'`).Scan(&n))
		settled := n == last
		last = n
		return settled
	}, 30*time.Second, 300*time.Millisecond)
	return n
}

// Partitions with a live lease are counted again by each run, and not by the same one for ever.
func TestStatisticsEndThoughManyPartitionsAreLeased(t *testing.T) {
	t.Parallel()
	b := newLog(t, `{}`)
	b.exec("insert into waggle.partition (queue_id, name) select $1, 'p' || n from generate_series(1, 1200) n", b.queue)
	var group int64
	b.queryRow("insert into waggle.consumer_group (queue_id, name, registered_at) values ($1, 'g', now()) returning id", []any{&group}, b.queue)
	b.exec(`insert into waggle.segment (partition_id, base_offset, created_at, count, size, format, ids, body)
		select p.id, 0, clock_timestamp(), 5, 1, 1, '', 'x' from waggle.partition p where p.queue_id = $1`, b.queue)
	b.exec(`insert into waggle.cursor (partition_id, group_id, committed, batch_end, lease_expires_at)
		select p.id, $2, -1, 4, now() + interval '1 hour' from waggle.partition p where p.queue_id = $1`, b.queue, group)
	for range 3 { // a word is left each time a consumer does something
		b.exec("insert into waggle.touched (partition_id) select p.id from waggle.partition p where p.queue_id = $1", b.queue)
	}
	statistics := b.db.Statistics()
	for run, more := 0, true; more; run++ {
		require.Less(t, run, 10, "it does not end")
		var err error
		_, more, err = statistics.Batch(b.ctx)
		require.NoError(t, err)
	}
	counted, err := adminstore.ReadQueueCounts(b.ctx, b.db, []int64{b.queue})
	require.NoError(t, err)
	require.GreaterOrEqual(t, counted[0].Processing, int64(6000))

	kept, err := adminstore.CountedMessages(b.ctx, b.db, b.queue)
	require.NoError(t, err)
	live, err := adminstore.CountMessages(b.ctx, b.db, []int64{b.queue}, true)
	require.NoError(t, err)
	for i := range live {
		live[i].Oldest = nil
	}
	require.ElementsMatch(t, live, kept, "what is shown where counting takes too long")
}

func TestAQueueThatIsDeletedDuringItsFirstCountLeavesNoCounters(t *testing.T) {
	t.Parallel()
	b := newLog(t, "{}")
	b.segment(0)
	var name pg.QueueName
	b.queryRow("select tenant, name from waggle.queue", []any{&name.Tenant, &name.Name})

	// The deletion stops at its last statement, when it has removed the counters of the partitions.
	b.exec(fmt.Sprintf("insert into waggle.consumer_group (queue_id, name) values (%d, 'held')", b.queue))
	holder := b.begin()
	_, err := holder.Exec(b.ctx, "select from waggle.consumer_group for update")
	require.NoError(t, err)
	var work errgroup.Group
	work.Go(func() error {
		_, err := b.db.DeleteQueue(b.ctx, name)
		return err
	})
	deleter := pgtest.AwaitBlocked(t, b.url, holder.Conn().PgConn().PID())

	work.Go(func() error {
		_, err := b.db.Statistics().Refresh(b.ctx)
		return err
	})
	require.Eventually(t, func() bool {
		isWaiting := b.count(fmt.Sprintf("from pg_locks where %d = any (pg_blocking_pids(pid))", deleter)) > 0
		return isWaiting || b.count("from waggle.queue_stat") > 0
	}, time.Minute, time.Millisecond)
	require.NoError(t, holder.Rollback(b.ctx))
	require.NoError(t, work.Wait())

	require.Zero(t, b.count("from waggle.queue_stat"))
	require.Zero(t, b.count("from waggle.partition_stat"))
}

func TestANewLeaderDeletesTheSumsThatAnEarlierReleaseHasLeft(t *testing.T) {
	t.Parallel()
	b := newLog(t, "{}")
	b.segment(0)
	b.refresh()
	b.exec("insert into waggle.queue_stat (queue_id, partitions) values (4711, 1)")

	_, _, err := b.db.Statistics().Batch(b.ctx)
	require.NoError(t, err)
	b.requireCounted()
	require.EqualValues(t, 1, b.count("from waggle.queue_stat"))
}
