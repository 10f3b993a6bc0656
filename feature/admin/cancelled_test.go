package admin

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/admin/store"
	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

func (j jobs) configure(request broker.ConfigureGroupRequest) {
	j.Helper()
	request.Tenant, request.Queue, request.Group, request.Delivery = j.tenant, "q", "g", new(broker.PerKey)
	_, err := j.broker.ConfigureGroup(j.Context(), request)
	require.NoError(j, err)
}

// cancel cancels messages of the partition p for the group g.
func (j jobs) cancel(offsets ...int64) *store.ViewedGroup {
	j.Helper()
	ctx := pg.OneHistory(j.Context())
	g, err := store.FindOpenGroup(ctx, j.db, pg.QueueName{Tenant: j.tenant, Name: "q"}, "g", new("p"))
	require.NoError(j, err)

	for _, offset := range offsets {
		place := jobinfo.Place{Queue: g.Queue, Group: g.ID, GroupName: "g", Partition: g.Partition, Offset: offset}
		_, err := j.broker.CancelJob(ctx, place)
		require.NoError(j, err)
	}
	return g
}

func TestCancelledMessagesAreNotPending(t *testing.T) {
	j := setupJobs(t, nil)
	ctx := t.Context()
	j.configure(broker.ConfigureGroupRequest{HistorySeconds: new(3600)})
	j.seed()
	g := j.cancel(3, 5, 7)

	groups, err := j.reader.Groups(ctx, j.tenant)
	require.NoError(t, err)
	queues, err := j.reader.Group(ctx, j.tenant, "g")
	require.NoError(t, err)
	depth, err := j.reader.Depth(ctx, j.tenant, "q", "g")
	require.NoError(t, err)
	require.Equal(t, []int64{4, 4, 4}, []int64{groups[0].Lag, queues[0].Partitions[0].Lag, depth.Pending})

	counts, err := j.db.CountSQSMessages(ctx, pg.SQSCountQuery{QueueID: g.Queue, Group: "g"})
	require.NoError(t, err)
	require.Equal(t, pg.SQSCounts{Visible: 2, Leased: 1, Delayed: 1}, counts)

	foreign, err := store.CountCancelled(ctx, j.db, uuid.New(), nil, nil, nil)
	require.NoError(t, err)
	require.Empty(t, foreign)

	for id, want := range map[string]StateInGroup{
		"c3": "leased", "d4": "completed", "e5": "cancelled", "f6": "unread", "f7": "cancelled",
	} {
		query := MessageGroupsQuery{Partition: j.ids.Partition(g.Partition), ID: id}
		states, err := j.reader.MessageGroups(ctx, j.tenant, query)
		require.NoError(t, err)
		require.Equal(t, want, states.Groups[0].State, id)

		asked := DeliveryQuestion{Queue: "q", Group: "g", Partition: new("p"), TransactionID: &id}
		d, err := j.reader.Delivery(ctx, j.tenant, asked)
		require.NoError(t, err)
		require.Equal(t, want == "cancelled" || id == "c3", d.Message.Cancelled, id)
		require.Equal(t, []int64{4, 1}, []int64{d.Pending, d.Open.Unread})
	}

	all := standings{}
	require.NoError(t, all.meet(ctx, j.db, []store.SegmentRef{{Partition: g.Partition, Base: 6, Count: 2}}))
	require.Equal(t, MessagePending, all[g.Partition].judge(6).status)
	require.Equal(t, MessageCompleted, all[g.Partition].judge(7).status)

	shown, page := j.open(OpenMessageQuery{State: OpenCancelled, Limit: 1})
	require.Equal(t, []string{"c3 cancelled"}, shown)
	shown, _ = j.open(OpenMessageQuery{State: OpenCancelled, After: page.NextAfter})
	require.Equal(t, []string{"f7 cancelled"}, shown)

	j.exec(`update waggle.open_message set due_at = now() - interval '1 second' where leased`)
	shown, _ = j.open(OpenMessageQuery{})
	require.Equal(t, []string{"a0 retry_wait", "a1 behind_key", "c3 cancelled"}, shown)
}

func TestDeliveryNamesThePartitionThatTheEffectiveLimitStops(t *testing.T) {
	j := setupJobs(t, nil)
	j.configure(broker.ConfigureGroupRequest{MaxOpen: new(100)})
	j.seed()
	j.push("healthy", "x0")

	d, err := j.reader.Delivery(t.Context(), j.tenant, DeliveryQuestion{Queue: "q", Group: "g"})
	require.NoError(t, err)
	require.EqualValues(t, 100, d.Open.Limit)
	require.Nil(t, d.Open.Stop)

	d, err = j.reader.Delivery(t.Context(), j.tenant, DeliveryQuestion{Queue: "q", Group: "g", HighestMaxOpen: 4})
	require.NoError(t, err)
	require.Equal(t, []bool{true, false}, []bool{d.Partitions[0].Stopped, d.Partitions[1].Stopped})
	require.Equal(t, []string{"p", "a"}, []string{d.Open.Stop.Partition, d.Open.Stop.Blocker.Key})
}
