package broker

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/ack"
	"waggle/broker/internal/catalog"
	"waggle/broker/internal/leasecache"
	"waggle/pg"
)

func TestRedeliveryReviewNeedsTheCurrentLease(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	tb.finalize()
	require.NoError(t, tb.setOptions(map[string]any{"deliveryLimit": 2}))
	tb.push(b, "q", "p", 0, 3)
	current := tb.pop(b, request("q"))

	q, err := b.catalog.Find(t.Context(), catalog.QueueKey{Tenant: DefaultTenant, Name: "q"})
	require.NoError(t, err)
	p := &catalog.Partition{ID: int64(tb.number("select id from waggle.partition"))}

	// review returns the end of the batch after a pop with the lease has tried to isolate the first message.
	review := func(lease uuid.UUID) (int, error) {
		held := leasecache.Part{Queue: q, Partition: p, GroupName: QueueMode}
		claim := &pg.Claiming{Last: 2, Repeated: 2, Attempt: 2, AfterExpiry: true}
		_, err := b.acks.ReviewRedelivery(t.Context(), lease, held, claim, nil)
		return tb.number("select batch_end from waggle.cursor"), err
	}

	end, err := review(uuid.New())
	require.ErrorIs(t, err, ack.ErrStaleLease)
	require.Equal(t, 2, end)

	end, err = review(current.Lease)
	require.NoError(t, err)
	require.Zero(t, end)
}
