package broker

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker/segment"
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

// A producer's first request uses all partitions at once, and each marking is a commit on the version gate's row.
func TestConcurrentFirstUsesShareTheMarking(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	tb.finalize()
	b, key := tb.brokers[0], queueKey{DefaultTenant, "t"}
	_, err := b.Configure(t.Context(), ConfigureRequest{Tenant: key.tenant, Queue: key.name})
	require.NoError(t, err)
	_, err = b.db.Pool().Exec(t.Context(), `create table public.markings ();
		create function public.count_marking() returns trigger language plpgsql
			as 'begin insert into public.markings default values; return null; end';
		create trigger counted after update on waggle.gate execute function public.count_marking()`)
	require.NoError(t, err)

	unmarked := b.catalog.cached(key)
	var using sync.WaitGroup
	for range 100 {
		using.Go(func() {
			_, err := b.topicQueue(t.Context(), key, 0, segment.WithBinary)
			assert.NoError(t, err)
		})
	}
	using.Wait()

	// These callers read the queue before it was marked, and get their turn only now.
	for range 20 {
		require.NoError(t, b.markTopic(t.Context(), unmarked, segment.WithBinary))
	}

	var markings int
	require.NoError(t, b.db.Pool().QueryRow(t.Context(), `select count(*) from public.markings`).Scan(&markings))
	require.Positive(t, markings)
	require.LessOrEqual(t, markings, cap(b.catalog.cached(key).activity.locking))
}
