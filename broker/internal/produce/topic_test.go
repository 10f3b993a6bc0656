package produce

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/fixture"
	"waggle/broker/segment"
	"waggle/pg/pgtest"
)

// A producer's first request uses all partitions at once, and each marking is a commit on the version gate's row.
func TestConcurrentFirstUsesShareTheMarking(t *testing.T) {
	t.Parallel()
	base := fixture.New(t, pgtest.New(t, pgtest.Finalized()).URL)
	b := &Service{db: base.DB, catalog: base.Catalog, slots: base.Slots}
	key := catalog.QueueKey{Tenant: contract.DefaultTenant, Name: "t"}
	base.CreatePartition(t, key, "0")
	_, err := b.db.Pool().Exec(t.Context(), `create table public.markings ();
		create function public.count_marking() returns trigger language plpgsql
			as 'begin insert into public.markings default values; return null; end';
		create trigger counted after update on waggle.gate execute function public.count_marking()`)
	require.NoError(t, err)

	unmarked := b.catalog.Cached(key)
	var using sync.WaitGroup
	for range 100 {
		using.Go(func() {
			_, err := b.TopicQueue(t.Context(), key, 0, segment.WithBinary)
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
	require.LessOrEqual(t, markings, fixture.QueueSlots)
}
