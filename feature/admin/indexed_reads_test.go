package admin

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	adminstore "waggle/feature/admin/store"
	"waggle/pg"
)

// failAt stores a dead letter for each second from first to last. Its transaction ID is that second.
func (b *bundle) failAt(queue, partition int64, group string, first, last int) {
	b.exec(`insert into waggle.dead_letter (queue_id, partition_id, group_name, record_offset, message_id,
			transaction_id, payload, error, retry_count, pushed_at, failed_at)
		select $1, $2, $3, n, lpad(n::text, 32, '0')::uuid, n, '1', '', 0, to_timestamp(0), to_timestamp(n)
		from generate_series($4::int, $5::int) n`, queue, partition, group, first, last)
}

func TestPagesOfDeadLettersMergeQueuesAndGroups(t *testing.T) {
	b := setup(t)
	orders, mail := b.queue("orders"), b.queue("mail")
	b.failAt(orders, 1, "a", 5, 8)
	b.failAt(mail, 2, "a", 3, 4)
	b.failAt(mail, 2, "b", 9, 9)
	b.failAt(orders, 1, "b", 1, 2)
	b.failAt(b.insert("insert into waggle.queue (tenant, name) values ($1, 'orders')", uuid.New()), 3, "a", 10, 11)

	for filter, want := range map[DeadLetterFilter]string{
		{Limit: 100}:                            "987654321",
		{Limit: 2, Offset: 4}:                   "54",
		{Limit: 2, Offset: math.MaxInt}:         "",
		{Limit: 2, Offset: 3, Queue: "orders"}:  "52",
		{Limit: 2, Offset: 3, Group: "a"}:       "54",
		{Limit: 2, Group: "b"}:                  "92",
		{Limit: 1, Queue: "orders", Group: "b"}: "2",
	} {
		letters, err := b.reader.DeadLetters(t.Context(), b.tenant, filter)
		require.NoError(t, err)

		listed := ""
		for _, letter := range letters {
			listed += letter.TransactionID
		}
		require.Equal(t, want, listed, "%+v", filter)
	}
}

func TestDeliveryFindsTheNewestDeadLetterOfEachSelection(t *testing.T) {
	b := setup(t)
	queue := b.queue("q")
	many, few := b.partition(queue, "many"), b.partition(queue, "few")
	b.failAt(queue, many, "g", 1, 1100)
	b.failAt(queue, few, "g", 2001, 2003)
	b.failAt(queue, few, "other", 3000, 3000)
	b.failAt(b.queue("other"), 0, "g", 3000, 3000)

	for _, c := range []struct{ partition, id, want string }{
		{"", "", "1000, newest 2003"},
		{"many", "", "1000, newest 1100"},
		{"few", "", "3, newest 2003"},
		{"missing", "", ""},
		{"many", "7", "1, newest 7"},
		{"", "00000000-0000-0000-0000-000000000007", "1, newest 7"},
		{"few", "7", ""},
		{"", "3000", ""},
	} {
		letters, err := adminstore.FindDeliveryLetters(t.Context(), b.db, queue, "g", given(c.partition), given(c.id))
		require.NoError(t, err)

		found := ""
		if letters != nil {
			found = fmt.Sprintf("%d, newest %s", letters.Count, letters.TransactionID)
		}
		require.Equal(t, c.want, found, "%+v", c)
	}
}

func TestADescriptionIsExactBetweenStatisticsPasses(t *testing.T) {
	b := setup(t)
	partition := b.partition(b.queue("q"), "p")
	requireRetained := func(segments, messages, bytes int64) {
		t.Helper()
		q, err := b.reader.Queue(t.Context(), b.tenant, "q")
		require.NoError(t, err)
		require.Equal(t, []int64{segments, messages, bytes}, []int64{q.Segments, q.Totals.Total, q.RetainedBytes})
	}
	b.segment(partition, 0, 10, 100, time.Now())
	b.segment(partition, 10, 10, 20, time.Now())
	b.refresh()

	b.segment(partition, 20, 5, 3, time.Now())
	requireRetained(3, 25, 123)

	// DeleteRecords moves the start without correcting the counters.
	b.exec("update waggle.segment set body = null where base_offset = 0")
	b.exec("insert into waggle.log_start (partition_id, live_offset) values ($1, 13)", partition)
	requireRetained(2, 12, 23)

	b.refresh()
	requireRetained(2, 12, 23)

	// Migration 27 discards counters in this way.
	b.exec("update waggle.partition_stat set start = -1, bytes = 999")
	requireRetained(2, 12, 23)
	b.refresh()
	requireRetained(2, 12, 23)

	// Releases up to 0.5.0 rewrote bodies without correcting their size. The error goes with the last counted segment.
	b.exec("update waggle.segment set body = null")
	b.exec("update waggle.partition_stat set gone_segments = segments, gone_messages = messages, gone_bytes = 20")
	b.segment(partition, 25, 1, 7, time.Now())
	requireRetained(1, 1, 7)

	b.refresh()
	requireRetained(1, 1, 7)
}

func TestAListNearANameHasItsNeighboursInTheTenant(t *testing.T) {
	b := setup(t)
	const insert = "insert into waggle.queue (tenant, name) select $1, n || $2 from generate_series(100, 299) n"
	b.exec(insert, b.tenant, "")
	b.exec(insert, uuid.New(), "-foreign")

	queues, err := b.reader.BriefQueues(t.Context(), b.tenant, "200")
	require.NoError(t, err)
	require.Len(t, queues, 2*adminstore.QueueNeighbours)
	for i, q := range queues {
		require.Equal(t, fmt.Sprint(200-adminstore.QueueNeighbours+i), q.Name)
	}
}

func TestEveryStatementFindsTheSameStartForATime(t *testing.T) {
	b := setup(t)
	ctx := t.Context()
	queue := b.queue("q")
	partition := b.partition(queue, "p")
	b.exec("update waggle.partition set created_at = 'epoch'")

	const end = 1000
	bases := []int64{40, 41, 42, 500, 507, 508, 999, end}
	for i, second := range []int64{1, 2, 4, 4, 4, 5, 6} {
		b.segment(partition, bases[i], bases[i+1]-bases[i], 1, time.Unix(second, 0))
	}
	takeCursor := func() (next int64) {
		require.NoError(t, b.db.Pool().QueryRow(ctx, "delete from waggle.cursor returning committed + 1").Scan(&next))
		return next
	}

	for second, want := range map[int64]int64{1: 40, 2: 41, 3: 42, 4: 42, 5: 508, 6: 999, 7: end} {
		b.exec("delete from waggle.consumer_group")
		group, err := b.db.RegisterGroup(ctx, queue, "g", pg.Start{Mode: pg.StartFrom, At: time.Unix(second, 0)})
		require.NoError(t, err)
		require.Equal(t, want, takeCursor())

		_, err = b.db.SeedCursors(ctx, group.ID, []int64{partition}, pg.Start{})
		require.NoError(t, err)
		require.Equal(t, want, takeCursor())

		delivery, err := adminstore.DeliveryPartitions(ctx, b.db, queue, "g", nil, 1)
		require.NoError(t, err)
		require.Equal(t, want, delivery[0].Next)

		positions, err := adminstore.GroupPositions(ctx, b.db, queue, 0, queueMode)
		require.NoError(t, err)
		require.Equal(t, want, positions[0].Next)

		depth, err := b.reader.Depth(ctx, b.tenant, "q", "g")
		require.NoError(t, err)
		require.Equal(t, end-want, depth.Pending)
	}
}

func TestASeriesIsTheSameAmongFewAndManyQueues(t *testing.T) {
	b := setup(t)
	b.queue("a")
	b.queue("b")
	window := NewWindow(time.Now().Add(-time.Hour), time.Now())
	pushed := func(queue string, queues []string) (sum int64) {
		filter := SeriesFilter{Tenant: &b.tenant, Queue: given(queue)}
		points, err := b.reader.Activity(t.Context(), window, filter, queues)
		require.NoError(t, err)
		for _, point := range points {
			sum += point.Pushed
		}
		return sum
	}

	for range 4 {
		b.exec("insert into waggle.queue (tenant, name) values (gen_random_uuid(), 'a')")
		b.exec(`insert into waggle.queue_metric (minutes, bucket, queue_id, broker, push_messages)
			select 1, $1, id, '', case name when 'a' then 1 else 10 end from waggle.queue on conflict do nothing`,
			window.To.Truncate(time.Minute))

		require.EqualValues(t, 11, pushed("", nil))
		require.EqualValues(t, 1, pushed("a", nil))
		require.EqualValues(t, 1, pushed("", []string{"a"}))
		require.Zero(t, pushed("missing", nil))
	}
}

func TestGroupsOfOneQueue(t *testing.T) {
	b := setup(t)
	b.group(b.queue("orders"), "billing", true)
	b.group(b.queue("mail"), "senders", true)
	b.group(b.insert("insert into waggle.queue (tenant, name) values ($1, 'orders')", uuid.New()), "foreign", true)

	groups, err := b.reader.QueueGroups(t.Context(), b.tenant, "orders")
	require.NoError(t, err)
	require.Len(t, groups, 1)
	require.Equal(t, "billing", groups[0].Name)
}

func TestABriefListHasNamesButNoCounters(t *testing.T) {
	b := setup(t)
	b.partition(b.queue("q"), "p")
	require.EqualValues(t, 1, b.only("q").Partitions)

	queues, err := b.reader.BriefQueues(t.Context(), b.tenant, "")
	require.NoError(t, err)
	require.Equal(t, "q", queues[0].Name)
	require.Zero(t, queues[0].Partitions)
}

func TestTheLastPopIsFoundWithAndWithoutItsIndex(t *testing.T) {
	b := setup(t)
	popped := time.Now().Add(-50 * time.Hour).Truncate(time.Hour)
	const store = `insert into waggle.queue_metric (minutes, bucket, queue_id, broker, pop_requests)
		values (60, $1, $2, '', 1)`
	b.exec(store, popped, b.queue("q"))
	b.exec(store, popped.Add(time.Hour), b.queue("other"))

	for _, change := range []string{
		"drop index if exists waggle.queue_metric_queue",
		"create index queue_metric_queue on waggle.queue_metric (queue_id, minutes, bucket)",
	} {
		b.exec(change)
		queue, err := adminstore.FindDeliveryQueue(t.Context(), b.db, pg.QueueName{Tenant: b.tenant, Name: "q"}, "g")
		require.NoError(t, err)
		require.NotNil(t, queue.LastPop)
		require.WithinDuration(t, popped, *queue.LastPop, 0)
	}
}
