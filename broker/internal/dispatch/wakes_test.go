package dispatch

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch/readyset"
	"waggle/broker/internal/fixture"
	"waggle/internal/testkit/longtest"
	"waggle/pg"
	"waggle/pg/pgtest"
)

// crowd is a broker without database and goroutines that holds what many tenants' queues leave in its memory: the
// queue, one partition, one ready set.
type crowd struct {
	*Dispatcher
	tenants int
	names   int
}

func nameOf(i int) string { return fmt.Sprintf("queue-%d", i) }

func tenantNumber(i int) (tenant uuid.UUID) {
	binary.BigEndian.PutUint64(tenant[8:], uint64(i)+1)
	return tenant
}

// newCrowd makes tenants that each hold the same names, plus "rare", which three tenants hold.
func newCrowd(t testing.TB, tenants, names int) *crowd {
	t.Helper()
	c := &crowd{idleDispatcher(t), tenants, names}
	id := int64(0)
	for i := range tenants {
		for n := range names {
			id++
			c.hold(catalog.QueueKey{Tenant: tenantNumber(i), Name: nameOf(n)}, id)
		}
	}
	for i := range 3 {
		id++
		c.hold(catalog.QueueKey{Tenant: tenantNumber(i), Name: "rare"}, id)
	}
	return c
}

func (c *crowd) hold(key catalog.QueueKey, id int64) {
	row := pg.Queue{ID: id, Tenant: key.Tenant, Name: key.Name, Options: []byte("{}"), Version: 1, WriteFormat: 1}
	q := c.catalog.Replace(0, row)
	c.catalog.StorePartition(0, pg.Partition{ID: id, Queue: id, Name: "p"})
	c.mu.Lock()
	defer c.mu.Unlock()
	c.addSet(q, contract.QueueMode, pg.Group{ID: id})
}

// reached counts the ready sets that hints have reached since the last call.
func (c *crowd) reached() (count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.sets.byKey {
		count += s.partitions.Len()
		s.partitions = readyset.New()
	}
	return count
}

// forgotten counts the queues whose options will be read again at their next use, and remembers them anew.
func (c *crowd) forgotten() (count int) {
	c.mu.Lock()
	held := slices.Collect(maps.Values(c.sets.byKey))
	c.mu.Unlock()
	for _, s := range held {
		if c.catalog.Cached(s.queue.QueueKey) == nil {
			count++
			row := pg.Queue{
				ID: s.queue.ID, Tenant: s.queue.Tenant, Name: s.queue.Name, Options: []byte("{}"), Version: 1,
				WriteFormat: 1,
			}
			c.catalog.Replace(0, row)
		}
	}
	return count
}

// A hint costs what it concerns, with up to 100,000 queues of 10,000 tenants in memory.
func TestAHintMeetsOnlyWhatItIsFor(t *testing.T) {
	t.Parallel()
	t.Run("small", func(t *testing.T) { hintsAmongTenants(t, 500) })
	t.Run("full", func(t *testing.T) {
		longtest.Require(t)
		hintsAmongTenants(t, 10_000)
	})
}

func hintsAmongTenants(t *testing.T, tenants int) {
	const names = 10
	c := newCrowd(t, tenants, names)
	some := tenantNumber(tenants / 2)
	// A wake that meets this one counts a queue too many.
	trap := func(key catalog.QueueKey) (remove func()) {
		c.sets.queueIDs.Set(key, []int64{-1})
		return func() { c.sets.queueIDs.Delete(key) }
	}
	for _, row := range []struct {
		what   string
		tenant *uuid.UUID
		name   string
		want   int
	}{
		{"a name that all tenants hold", nil, nameOf(3), tenants},
		{"a name that three tenants hold", nil, "rare", 3},
		{"a name that nobody holds", nil, "unheard of", 0},
		{"one tenant's queue of a name that all hold", &some, nameOf(3), 1},
		{"a tenant that does not hold the name", &some, "rare", 0},
	} {
		t.Run(row.what, func(t *testing.T) {
			defer trap(catalog.QueueKey{Tenant: tenantNumber(tenants), Name: "another name"})()
			if row.tenant != nil {
				defer trap(catalog.QueueKey{Tenant: tenantNumber(tenants), Name: row.name})()
			}
			wakes := testutil.ToFloat64(c.metrics.wakes["partition"])
			began := time.Now()
			c.wakes.HandleWake(row.tenant, row.name, "p")
			woken := time.Now()
			require.Equal(t, row.want, c.reached(), "ready sets")
			require.EqualValues(t, row.want, testutil.ToFloat64(c.metrics.wakes["partition"])-wakes)
			again := time.Now()
			c.wakes.HandleInvalidation(row.tenant, row.name)
			t.Logf("%d of %d queues: wake %v, invalidation %v", row.want, len(c.sets.byKey), woken.Sub(began),
				time.Since(again))
			require.Equal(t, row.want, c.forgotten(), "cache entries")
			c.wakes.HandleCursorsMoved(row.tenant, row.name, "")
		})
	}
}

// Pops that wait for a queue to be made are found by its name, not by looking at all that wait.
func TestAHintEndsTheWaitForAQueueOfItsName(t *testing.T) {
	t.Parallel()
	const tenants = 1000
	c := newCrowd(t, 0, 0)
	waiting := map[catalog.QueueKey]chan struct{}{}
	for i := range tenants {
		for _, name := range []string{"a", "b"} {
			key := catalog.QueueKey{Tenant: tenantNumber(i), Name: name}
			waiting[key] = make(chan struct{})
			c.newQueues.missing.Set(key, append(c.newQueues.missing.Get(key), waiting[key]))
		}
	}
	ended := func() (count int) {
		for key, arrived := range waiting {
			select {
			case <-arrived:
				count++
				delete(waiting, key)
			default:
			}
		}
		return count
	}
	met := func(tenant *uuid.UUID, name string) (count int) {
		for range c.newQueues.missing.Matching(tenant, name) {
			count++
		}
		return count
	}
	first := tenantNumber(0)
	require.Equal(t, 1, met(&first, "a"))
	c.wakes.HandleWake(&first, "a", "p")
	require.Equal(t, 1, ended())
	require.Zero(t, met(&first, "a"))
	require.Equal(t, tenants-1, met(nil, "a"))
	require.False(t, c.poller.Status().IsHinted)
	c.wakes.HandleWake(nil, "a", "") // of one tenant of the thousand: a look finds out which
	require.Zero(t, ended())
	require.True(t, c.poller.Status().IsHinted)
}

// A partition that nobody here has met is asked for once for all tenants, not once for each.
func TestAHintWithoutATenantAsksTheDatabaseOnce(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t)
	peer, b := fixture.New(t, database.URL), dispatcherOn(fixture.New(t, database.URL))
	const tenants = 2 * maxLookups
	var keys []catalog.PartitionKey
	for i := range tenants {
		key := catalog.QueueKey{Tenant: tenantNumber(i), Name: "shared"}
		peer.CreatePartition(t, key, "new")
		q, err := b.catalog.Find(t.Context(), key)
		require.NoError(t, err)
		b.addSet(q, contract.QueueMode, pg.Group{ID: 1})
		keys = append(keys, catalog.PartitionKey{QueueID: q.ID, Name: "new"})
	}
	for range maxLookups - 1 {
		b.wakes.lookups <- struct{}{} // other questions of this kind are on their way
	}
	b.wakes.HandleWake(nil, "shared", "new")
	require.Eventually(t, func() bool {
		for _, key := range keys {
			if b.catalog.CachedPartition(key) == nil {
				return false
			}
		}
		return true
	}, 20*time.Second, time.Millisecond)
}

// BenchmarkFanOut is a hint without a tenant for a name that ten tenants hold, while the other queues grow in number.
func BenchmarkFanOut(b *testing.B) {
	for _, tenants := range []int{10, 1000, 10_000} {
		c := newCrowd(b, tenants, 9)
		for i := range tenants {
			// The tenth name is shared by ten tenants each.
			c.hold(catalog.QueueKey{Tenant: tenantNumber(i), Name: fmt.Sprintf("shared-%d", i/10)}, int64(1_000_000+i))
		}
		for _, hint := range []struct {
			what string
			take func()
		}{
			{"wake", func() { c.wakes.HandleWake(nil, "shared-0", "p") }},
			{"invalidation", func() { c.wakes.HandleInvalidation(nil, "shared-0") }},
		} {
			b.Run(fmt.Sprintf("%s/queues %d", hint.what, 10*tenants), func(b *testing.B) {
				for b.Loop() {
					hint.take()
				}
				require.Equal(b, 10, c.reached()+c.forgotten())
			})
		}
	}
}

func TestAnAnnouncedInterestRequestsAPollIfAPopMayWait(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		prepare func(*bench)
		polls   bool
	}{
		"an old set":    {func(*bench) {}, false},
		"a waiting pop": {func(b *bench) { b.pop(longPoll) }, true},
		"a young set":   {func(b *bench) { b.timing.YoungSetAge = time.Hour }, true},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			b.timing.YoungSetAge = -time.Hour
			row.prepare(b)
			b.Wakes().InterestAnnounced()
			require.Equal(t, row.polls, b.poller.Status().IsRequested)
		})
	}
}

func TestAppendsAndWakesReachWaitingFetchesWithoutAPoll(t *testing.T) {
	t.Parallel()
	d := idleDispatcher(t)
	key := catalog.QueueKey{Tenant: contract.DefaultTenant, Name: "q"}
	subscription := d.logs.Subscribe([]pg.LogName{{Tenant: key.Tenant, Queue: key.Name, Partition: "0"}})

	d.Flushes().Appended(&catalog.Queue{QueueKey: key}, &catalog.Partition{Name: "0"}, 0, 0, nil)
	require.Len(t, subscription.Changed(), 1)
	subscription.Observe()

	d.Wakes().HandleWake(&key.Tenant, key.Name, "0")
	require.Len(t, subscription.Changed(), 1)

	var interests []catalog.QueueKey
	d.Wakes().EachInterest(func(tenant uuid.UUID, name string) {
		interests = append(interests, catalog.QueueKey{Tenant: tenant, Name: name})
	})
	require.Equal(t, []catalog.QueueKey{key}, interests)
}
