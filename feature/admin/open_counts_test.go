package admin

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/admin/store"
)

// requireCounts checks the queue's current counts and those of the statistics pass.
func (j jobs) requireCounts(want Counts) {
	j.Helper()
	queue, err := j.reader.Queue(j.Context(), j.tenant, "q")
	require.NoError(j, err)
	require.Equal(j, want, queue.Totals)

	listed := j.only("q")
	require.Equal(j, [2]int64{want.Pending, want.Processing}, [2]int64{listed.Pending, listed.Processing})
}

// requireLag checks every read of the backlog of the group g, which has one partition.
func (j jobs) requireLag(unfinished, leased int64) {
	j.Helper()
	ctx := j.Context()

	lags, _, err := j.db.MeasureLag(ctx, nil, 10)
	require.NoError(j, err)
	require.Equal(j, unfinished, lags[0].Records)

	groups, err := j.reader.Groups(ctx, j.tenant)
	require.NoError(j, err)
	require.Equal(j, unfinished, groups[0].Lag)

	lagging, err := j.reader.Lagging(ctx, j.tenant, 0)
	require.NoError(j, err)
	require.Equal(j, unfinished, lagging[0].Lag)

	queues, err := j.reader.Group(ctx, j.tenant, "g")
	require.NoError(j, err)
	require.Equal(j, unfinished, queues[0].Partitions[0].Lag)
	require.Equal(j, leased > 0, queues[0].Partitions[0].LeaseActive)
	require.Zero(j, queues[0].Partitions[0].Consumed, "this is a position, and skips no open message")

	depth, err := j.reader.Depth(ctx, j.tenant, "q", "g")
	require.NoError(j, err)
	require.Equal(j, []PartitionDepth{{"p", unfinished, leased}}, depth.Partitions)

	delivery, err := j.reader.Delivery(ctx, j.tenant, DeliveryQuestion{Queue: "q", Group: "g"})
	require.NoError(j, err)
	require.Equal(j, [2]int64{unfinished, leased}, [2]int64{delivery.Pending, delivery.Processing})

	versions, err := j.reader.Versions(ctx, j.tenant, "q", "")
	require.NoError(j, err)
	require.Equal(j, []VersionCount{{Group: "g", Pending: unfinished}}, versions.Versions)

	now := time.Now()
	status, err := j.reader.Status(ctx, NewWindow(now.Add(-time.Minute), now), SeriesFilter{Tenant: &j.tenant})
	require.NoError(j, err)
	require.EqualValues(j, min(leased, 1), status.Leases.Active)
	require.EqualValues(j, leased, status.Leases.TotalBatchSize)
}

func TestOnlyUnfinishedMessagesAreCounted(t *testing.T) {
	j := setupJobs(t, nil)
	acks := j.seed()
	j.requireCounts(Counts{Total: 8, Pending: 5, Processing: 1, Completed: 2})
	j.requireLag(6, 1)

	j.ack("g", acks["c3"])
	j.requireCounts(Counts{Total: 8, Pending: 5, Completed: 3})
	j.requireLag(5, 0)

	// The slowest group decides, although its cursor is further ahead.
	j.ack("whole", j.pop("whole", "")["a0"])
	j.exec(`update waggle.cursor set lease = null, lease_expires_at = null, batch_end = null where group_id > 0`)
	j.requireCounts(Counts{Total: 8, Pending: 7, Completed: 1})
}

func TestOpenMessagesThatRetentionRemovedAreNotCounted(t *testing.T) {
	j := setupJobs(t, nil)
	j.seed()
	j.exec(`insert into waggle.log_start (partition_id, live_offset) select id, 6 from waggle.partition`)
	j.exec(`update waggle.segment set body = null where base_offset = 0`)
	j.requireCounts(Counts{Total: 2, Pending: 2})

	depth, err := j.reader.Depth(t.Context(), j.tenant, "q", "g")
	require.NoError(t, err)
	require.Equal(t, []PartitionDepth{{"p", 2, 0}}, depth.Partitions)
}

// A broker can be killed before it reports the partitions that it has touched.
func TestStatisticsNoticeMessagesSettledBehindAStuckOne(t *testing.T) {
	b := setup(t)
	queue := b.queue("q")
	partition := b.partition(queue, "p")
	b.segment(partition, 0, 10, 10, time.Now().Add(-time.Hour))
	b.exec(`insert into waggle.consumer_group (id, queue_id, name) overriding system value values (-1, $1, 'g')`, queue)
	b.exec(`insert into waggle.cursor (partition_id, group_id, committed, attempt_offset, attempt)
		values ($1, -1, -1, 3, 1)`, partition)
	require.EqualValues(t, 7, b.only("q").Pending)

	b.exec(`update waggle.cursor set attempt_offset = 9`)
	require.EqualValues(t, 1, b.only("q").Pending)
}

func TestAMessageSettledAheadOfAStuckOneIsCompleted(t *testing.T) {
	j := setupJobs(t, nil)
	j.seed()

	for status, want := range map[MessageStatus][]string{
		"":                {"f7", "f6", "e5", "d4", "c3", "b2", "a1", "a0"},
		MessagePending:    {"f7", "f6", "e5", "a1", "a0"},
		MessageProcessing: {"c3"},
		MessageCompleted:  {"d4", "b2"},
	} {
		filter := MessageFilter{Queue: "q", Status: status, Before: time.Now().Add(time.Hour), Limit: 100}
		page, err := j.reader.Messages(t.Context(), j.tenant, filter)
		require.NoError(t, err)

		var got []string
		for i := range page.Messages {
			listed := &page.Messages[i]
			got = append(got, listed.TransactionID)

			single, err := j.reader.Message(t.Context(), j.tenant, listed.PartitionID, listed.TransactionID)
			require.NoError(t, err)
			require.Equal(t, listed.Status, single.Status)
			require.Equal(t, listed.Status == MessageCompleted, single.Groups[0].Consumed)
			require.Equal(t, listed.Status == MessageProcessing, !single.LeaseExpiresAt.IsZero())
		}
		require.Equal(t, want, got, status)
	}
}

func TestGroupReadsShowTheSettings(t *testing.T) {
	j := setupJobs(t, nil)
	j.seed()
	_, err := j.broker.ConfigureGroup(t.Context(), broker.ConfigureGroupRequest{
		Tenant: j.tenant, Queue: "q", Group: "g", MaxInFlight: new(7), RatePerSecond: new(0.5), Paused: new(true),
	})
	require.NoError(t, err)
	unset := broker.ConfigureGroupRequest{Tenant: j.tenant, Queue: "q", Group: "h"}
	_, err = j.broker.ConfigureGroup(t.Context(), unset)
	require.NoError(t, err)
	want := GroupSettings{Delivery: "key", MaxInFlight: 7, RatePerSecond: 0.5, Paused: true}

	groups, err := j.reader.Groups(t.Context(), j.tenant)
	require.NoError(t, err)
	require.Equal(t, want, groups[0].Settings)
	require.Equal(t, GroupSettings{Delivery: "partition"}, groups[1].Settings, "no mode has been selected")

	queues, err := j.reader.Group(t.Context(), j.tenant, "g")
	require.NoError(t, err)
	require.Equal(t, want, queues[0].Settings)

	question := DeliveryQuestion{Queue: "q", Group: "g", Partition: new("p"), TransactionID: new("a1")}
	d, err := j.reader.Delivery(t.Context(), j.tenant, question)
	require.NoError(t, err)
	require.Equal(t, want, d.Settings)
	require.Equal(t, [3]int64{4, 1, 2}, [3]int64{d.Open.Total, d.Open.InFlight, d.Open.Unread})
	require.Equal(t, []string{"c3", "a0", "a0", "a1", "a0"}, []string{
		d.Open.NextExpiry.TransactionID, d.Open.NextRetry.TransactionID, d.Open.Blocker.TransactionID,
		d.Message.Open.TransactionID, d.Message.Blocker.TransactionID,
	})
}

func TestRateBalanceRefillsUpToTheBurst(t *testing.T) {
	t.Parallel()
	balance := func(rate, tokens float64, age time.Duration) *float64 {
		row := &store.DeliveryQueue{Now: past, RateTokens: tokens, RateAt: new(past.Add(-age))}
		row.RatePerSecond = rate
		return rateBalance(row)
	}

	require.Nil(t, balance(0, 0, 0))
	require.InDelta(t, 7, *balance(10, 2, time.Second/2), 1e-9)
	require.InDelta(t, 10, *balance(10, 2, time.Hour), 1e-9)
	require.InDelta(t, 1, *balance(0.1, 0, time.Hour), 1e-9)
}
