package broker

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
	key := partitionKey{1, "u"}
	old := c.storePartition(0, pg.Partition{ID: 7, Queue: 1, Name: "u"})
	again := c.storePartition(0, pg.Partition{ID: 9, Queue: 1, Name: "u"})
	c.dropPartition(old)
	require.Same(t, again, c.cachedPartition(key))
	require.Same(t, again, c.storePartition(0, pg.Partition{ID: 9, Queue: 1, Name: "u"}))
}

// A read that began before an invalidation must not be remembered after it.
func TestAReadFromBeforeAnInvalidationIsNotKept(t *testing.T) {
	t.Parallel()
	c := idleCatalog(t)
	key := queueKey{contract.DefaultTenant, "q"}
	row := pg.Queue{ID: 7, Tenant: key.tenant, Name: key.name, Options: []byte("{}"), Version: 1, WriteFormat: 1}
	before := c.generation(key)
	c.invalidate(key)
	require.NotNil(t, c.store(0, row, before), "it still serves who read it")
	require.Nil(t, c.cached(key))
	c.store(0, row, c.generation(key))
	require.NotNil(t, c.cached(key))
	before = c.generation(key)
	c.invalidate(key)
	c.store(0, row, before)
	require.Nil(t, c.cached(key))
	row.Version = 5
	c.store(0, row, c.generation(key))
	older := row
	older.Version = 4
	c.store(0, older, c.generation(key))
	require.Equal(t, int64(5), c.cached(key).version)
	c.outdated(&queue{queueKey: key, id: 7, version: 4})
	require.NotNil(t, c.cached(key), "what is remembered is newer")
	c.outdated(c.cached(key))
	require.Nil(t, c.cached(key))
}

func TestAnAlarmRingsOnceAMinuteAndQueue(t *testing.T) {
	t.Parallel()
	var a alarms
	one, other := alarm{queueKey{name: "q"}, contract.CodeNoKey}, alarm{queueKey{name: "r"}, contract.CodeNoKey}
	now := time.Now()
	require.True(t, a.due(one, now))
	require.False(t, a.due(one, now.Add(alarmEvery-1)))
	require.True(t, a.due(other, now))
	require.True(t, a.due(alarm{one.queue, contract.CodeTampered}, now))
	require.True(t, a.due(one, now.Add(alarmEvery)))
}

func idleCatalog(t *testing.T) *catalog {
	ids, err := wireid.NewCodec([]byte("test"))
	require.NoError(t, err)
	return newCatalogComponent(catalogConfig{IDs: ids, Activities: process.NewActivities(1)})
}
