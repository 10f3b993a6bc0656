package admin

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/removal"
)

// compacted stores t-0 to t-11 in three segments, of which t-1, t-3, t-8 and t-10 survive.
func (b *bundle) compacted() (queue, partition int64) {
	queue = b.queue("q")
	partition = b.partition(queue, "p")
	for first := 0; first < 12; first += 4 {
		b.records(partition, int64(first), first, 4, past.Add(time.Duration(first)*time.Second), 0)
	}

	survivors := map[int64]bool{1: true, 3: true, 8: true, 10: true}
	log := removal.Open(b, b.db.Pool().Config().ConnString(), "q", "p")
	log.Remove(func(offset int64) bool { return !survivors[offset] })
	return queue, partition
}

func TestPagesOfACompactedQueueHoldOnlySurvivors(t *testing.T) {
	b := setup(t)
	queue, partition := b.compacted()
	b.cursor(partition, b.group(queue, "g", true), 2, nil, 0)

	require.Equal(t, []string{"t-10", "t-8", "t-3"}, b.list(MessageFilter{Limit: 3}))
	require.Equal(t, []string{"t-8", "t-3"}, b.list(MessageFilter{Limit: 2, Offset: 1}))
	require.Equal(t, []string{"t-1"}, b.list(MessageFilter{Limit: 3, Offset: 3}))
	require.Empty(t, b.list(MessageFilter{Limit: 3, Offset: 4}))
	require.Equal(t, []string{"t-1"}, b.list(MessageFilter{Limit: 3, Status: MessageCompleted}))
}

func TestARemovedMessageIsNotShownButExplained(t *testing.T) {
	b := setup(t)
	_, partition := b.compacted()

	for id, removed := range map[string]bool{"t-1": false, "t-2": true, "t-5": true} {
		m, err := b.reader.Message(t.Context(), b.tenant, b.ids.Partition(partition), id)
		require.NoError(t, err)
		require.Equal(t, removed, m == nil, id)

		question := DeliveryQuestion{Queue: "q", Group: queueMode, Partition: new("p"), TransactionID: &id}
		d, err := b.reader.Delivery(t.Context(), b.tenant, question)
		require.NoError(t, err)
		require.Equal(t, removed, d.Message.Compacted, id)
		require.Equal(t, removed, d.Message.Removed, id)
	}
}

func TestPendingNeverExceedsTheTotalOfACompactedQueue(t *testing.T) {
	b := setup(t)
	b.compacted()

	detail, err := b.reader.Queue(t.Context(), b.tenant, "q")
	require.NoError(t, err)
	require.EqualValues(t, 8, detail.Totals.Total, "the offsets of the two segments with survivors")
	require.EqualValues(t, 8, detail.Totals.Pending)
}
