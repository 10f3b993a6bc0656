package broker

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Pushes find their default partition in the cache, so a Kafka client that repeats a bad request must not empty it.
func TestAnUnknownPartitionDoesNotEvictItsTopic(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 2)
	tb.finalize()
	admin, b := tb.brokers[0], tb.brokers[1]
	key := queueKey{DefaultTenant, "t"}
	created, err := admin.CreateTopic(t.Context(), TopicRequest{Tenant: key.tenant, Name: key.name})
	require.NoError(t, err)
	_, err = b.UseTopic(t.Context(), key.tenant, key.name, 0)
	require.NoError(t, err)

	generation := b.catalog.lastGeneration()
	_, err = b.UseTopic(t.Context(), key.tenant, key.name, created.Partitions)
	require.ErrorIs(t, err, ErrUnknownTopic)
	require.Equal(t, generation, b.catalog.lastGeneration())

	_, err = admin.DeleteTopic(t.Context(), key.tenant, created.TopicSummary)
	require.NoError(t, err)
	_, err = b.UseTopic(t.Context(), key.tenant, key.name, created.Partitions)
	require.ErrorIs(t, err, ErrUnknownTopic)
	require.Nil(t, b.catalog.cached(key), "a deleted queue is evicted")
}
