package pollscope_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/internal/pollscope"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
)

func TestMain(m *testing.M) { testkit.Main(m) }

func TestAPollReadsOnlyTheLogsThatHaveChanged(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	ctx, db, b := t.Context(), plane.Env.DB, plane.Env.Broker
	conn, late := testkit.ConnectTo(t, plane.URL), testkit.ConnectTo(t, plane.URL)
	push := func(queue string) {
		items := []broker.PushItem{{Queue: queue, Partition: "0", Payload: []byte("1")}}
		require.Equal(t, broker.Queued, b.Push(ctx, broker.DefaultTenant, "", items)[0].Status)
	}
	var names []pg.LogName
	for _, queue := range []string{"a", "b", "c"} {
		push(queue)
		names = append(names, pg.LogName{Tenant: broker.DefaultTenant, Queue: queue, Partition: "0"})
	}

	_, err := b.DeleteRecords(ctx, broker.DefaultTenant, broker.TopicPartition{Topic: "b"}, 0) // makes it a topic
	require.NoError(t, err)

	var read []pg.LogName
	record := func(ctx context.Context, names []pg.LogName) ([]pg.LogState, error) {
		read = append(read, names...)
		return db.LogEnds(ctx, names)
	}
	logs := pollscope.NewLogs(pollscope.Selector{DB: db}, record)
	expect := func(changed ...pg.LogName) {
		t.Helper()
		read = nil
		states, err := logs.Poll(ctx, names)
		require.NoError(t, err)
		stored, err := db.LogEnds(ctx, names)
		require.NoError(t, err)
		require.Equal(t, stored, states)
		require.Equal(t, changed, read)
		testkit.RunSQL(t, conn, "update waggle.segment set created_at = now() - interval '1 minute'")
	}
	expect(names...)
	expect(names...)
	expect()

	push("a")
	expect(names[0])

	testkit.RunSQL(t, late, `begin;
		insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids)
		select max(id), 1, clock_timestamp(), 1, 1, '' from waggle.partition`)
	testkit.AwaitTime(time.Now().Add(1100 * time.Millisecond)) // beyond the margin of the safe point
	expect()
	testkit.RunSQL(t, late, "commit")
	expect(names[2])

	_, err = b.DeleteRecords(ctx, broker.DefaultTenant, broker.TopicPartition{Topic: "b"}, 1)
	require.NoError(t, err)
	expect(names[1])

	_, err = b.DeleteQueue(ctx, broker.DefaultTenant, "c")
	require.NoError(t, err)
	expect(names[2])
	push("c")
	expect(names[2])
	expect()
}

func TestTheSweepTakesTheQueuesInTurn(t *testing.T) {
	t.Parallel()
	selector := pollscope.Selector{DB: featuretest.New(t).Env.DB, Sweep: 2}
	for _, want := range []map[int64]bool{nil, {1: true, 4: true}, {7: true, 1: true}, {4: true, 7: true}} {
		changes, err := selector.Select(t.Context(), []int64{7, 1, 4, 4}, time.Time{})
		require.NoError(t, err)
		require.Equal(t, want, changes.Queues)
		require.Equal(t, want == nil, changes.All)
	}
}
