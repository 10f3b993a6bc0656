package broker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/catalog"
)

// Pushes find their default partition in the cache, so a Kafka client that repeats a bad request must not empty it.
func TestAnUnknownPartitionDoesNotEvictItsTopic(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 2)
	tb.finalize()
	admin, b := tb.brokers[0], tb.brokers[1]
	key := catalog.QueueKey{Tenant: DefaultTenant, Name: "t"}
	created, err := admin.CreateTopic(t.Context(), TopicRequest{Tenant: key.Tenant, Name: key.Name})
	require.NoError(t, err)
	_, err = b.UseTopic(t.Context(), key.Tenant, key.Name, 0)
	require.NoError(t, err)

	generation := b.catalog.Generation()
	_, err = b.UseTopic(t.Context(), key.Tenant, key.Name, created.Partitions)
	require.ErrorIs(t, err, ErrUnknownTopic)
	require.Equal(t, generation, b.catalog.Generation())

	_, err = admin.DeleteTopic(t.Context(), key.Tenant, created.TopicSummary)
	require.NoError(t, err)
	_, err = b.UseTopic(t.Context(), key.Tenant, key.Name, created.Partitions)
	require.ErrorIs(t, err, ErrUnknownTopic)
	require.Nil(t, b.catalog.Cached(key), "a deleted queue is evicted")
}
