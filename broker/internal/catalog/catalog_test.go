package catalog

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/process"
	"waggle/broker/wireid"
	"waggle/pg"
)

func TestAPartitionMadeAnewKeepsItsName(t *testing.T) {
	t.Parallel()
	c := idleCatalog(t)
	key := PartitionKey{1, "u"}
	old := c.StorePartition(0, pg.Partition{ID: 7, Queue: 1, Name: "u"})
	again := c.StorePartition(0, pg.Partition{ID: 9, Queue: 1, Name: "u"})
	c.EvictPartition(old)
	require.Same(t, again, c.CachedPartition(key))
	require.Same(t, again, c.StorePartition(0, pg.Partition{ID: 9, Queue: 1, Name: "u"}))
}

// A read that began before an invalidation must not be remembered after it.
func TestAReadFromBeforeAnInvalidationIsNotKept(t *testing.T) {
	t.Parallel()
	c := idleCatalog(t)
	key := QueueKey{contract.DefaultTenant, "q"}
	row := pg.Queue{ID: 7, Tenant: key.Tenant, Name: key.Name, Options: []byte("{}"), Version: 1, WriteFormat: 1}
	before := c.generation(key)
	c.Invalidate(key)
	require.NotNil(t, c.store(0, row, before), "it still serves who read it")
	require.Nil(t, c.Cached(key))
	c.store(0, row, c.generation(key))
	require.NotNil(t, c.Cached(key))
	before = c.generation(key)
	c.Invalidate(key)
	c.store(0, row, before)
	require.Nil(t, c.Cached(key))
	row.Version = 5
	c.store(0, row, c.generation(key))
	older := row
	older.Version = 4
	c.store(0, older, c.generation(key))
	require.Equal(t, int64(5), c.Cached(key).Version)
	c.Evict(&Queue{QueueKey: key, ID: 7, Version: 4})
	require.NotNil(t, c.Cached(key), "what is remembered is newer")
	c.Evict(c.Cached(key))
	require.Nil(t, c.Cached(key))
}

// Pushes find their default partition in the cache, and fail after some attempts without it.
func TestAQueueIsCachedWhileOthersKeepChanging(t *testing.T) {
	t.Parallel()
	c := idleCatalog(t)
	key := QueueKey{contract.DefaultTenant, "q"}
	row := pg.Queue{ID: 7, Tenant: key.Tenant, Name: key.Name, Options: []byte("{}"), Version: 1, WriteFormat: 1}

	for range 2 {
		before := c.generation(key)
		c.Invalidate(QueueKey{contract.DefaultTenant, "other"})
		c.store(0, row, before)
	}
	require.NotNil(t, c.Cached(key))
}

func TestAnAlarmRingsOnceAMinuteAndQueue(t *testing.T) {
	t.Parallel()
	var a Alarms
	one, other := alarm{QueueKey{Name: "q"}, contract.CodeNoKey}, alarm{QueueKey{Name: "r"}, contract.CodeNoKey}
	now := time.Now()
	require.True(t, a.due(one, now))
	require.False(t, a.due(one, now.Add(alarmEvery-1)))
	require.True(t, a.due(other, now))
	require.True(t, a.due(alarm{one.queue, contract.CodeTampered}, now))
	require.True(t, a.due(one, now.Add(alarmEvery)))
}

func idleCatalog(t *testing.T) *Catalog {
	ids, err := wireid.NewCodec([]byte("test"))
	require.NoError(t, err)
	return New(Config{IDs: ids, Activities: process.NewActivities(1)})
}
