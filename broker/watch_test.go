package broker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/catalog"
)

func TestAPopGivesUpWhatIsNotThere(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	tb.push(b, "q", "p", 0, 1)
	tb.ackAll(b, "", tb.pop(b, request("q")))
	q := b.catalog.Cached(catalog.QueueKey{Tenant: DefaultTenant, Name: "q"})
	p := b.catalog.CachedPartition(catalog.PartitionKey{QueueID: q.ID, Name: "p"})
	b.dispatcher.Flushes().Appended(q, p, 1000, 1000, nil)
	require.Nil(t, tb.pop(b, request("q")), "it would claim the partition again and again")
	tb.push(b, "q", "p", 1, 2)
	require.Equal(t, numbers(1, 2), payloads(tb.pop(b, request("q"))))
}

func TestConsumersAreKnownAfterAConfigure(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	tb.push(b, "q", "p", 0, 1)
	req := request("q")
	req.Group = "g"
	tb.pop(b, req)
	b.catalog.Invalidate(catalog.QueueKey{Tenant: DefaultTenant, Name: "q"}) // what a configure at another broker does
	for group, want := range map[string]bool{"g": true, "h": false} {
		_, popped, err := b.Consumers(t.Context(), DefaultTenant, "q", group)
		require.NoError(t, err)
		require.Equal(t, want, popped, group)
	}
}
