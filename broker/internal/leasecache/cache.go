package leasecache

import (
	"iter"
	"math"
	"slices"
	"sync"

	"github.com/google/uuid"
	"github.com/hashicorp/golang-lru/v2/simplelru"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/process"
)

// Cache has the most recent leases that this broker has granted. It is safe for concurrent use.
type Cache struct {
	mu     sync.Mutex // guards everything below
	budget int
	bytes  int
	// leases are read with Peek, so that they are evicted in the order in which they were granted.
	leases *simplelru.LRU[uuid.UUID, *heldLease]
}

type heldLease struct {
	consumer contract.Consumer
	parts    []Part
}

// Part is what a lease holds in one partition.
type Part struct {
	// Partition and Queue are as the claim found them.
	Partition *catalog.Partition
	Queue     *catalog.Queue
	// GroupID and GroupName identify the consumer group.
	GroupID   int64
	GroupName string
	// Generation is the group's at the time of the claim, or an earlier one. A seek raises it.
	Generation int64
	// Conflates says that only the newest message was delivered.
	Conflates bool
	// Cursor is the row ID of the group's cursor.
	Cursor int64
	// First and Last are the leased offsets.
	First int64
	Last  int64
	// Acked is the highest offset that has been completed.
	Acked int64
	// IDs has the hash of each record's transaction ID, from First on.
	IDs []byte
	// Widened says that the claim may exceed its batch, to allow for filtered records.
	Widened bool
	// Repeated is the highest offset that had been delivered before the claim.
	Repeated int64
}

// New returns a cache of about budget bytes at most.
func New(budget int, metrics process.Metrics) *Cache {
	m := &Cache{budget: budget}
	m.Reset()
	metrics.Gauge("lease_memory_bytes", "Size of the lease cache in bytes.", func() int {
		bytes, _ := m.stats()
		return bytes
	})
	return m
}

// Reset empties the cache.
func (m *Cache) Reset() {
	m.mu.Lock()
	defer m.mu.Unlock()

	removed := func(_ uuid.UUID, h *heldLease) { m.bytes -= h.cost() }
	m.leases, _ = simplelru.NewLRU(math.MaxInt, removed) // it fails only for a size below 1
	m.bytes = 0
}

func (h *heldLease) cost() int {
	n := 250 + len(h.consumer.ForwardedFor) + len(h.consumer.UserAgent) + len(h.consumer.Subject)
	n += len(h.consumer.Name)
	for i := range h.parts {
		n += 120 + len(h.parts[i].IDs)
	}
	return n
}

// Add caches a lease with at least one part, and evicts the oldest leases if the cache is full.
func (m *Cache) Add(id uuid.UUID, consumer contract.Consumer, parts []Part) {
	h := &heldLease{consumer: consumer, parts: slices.Clone(parts)}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.leases.Remove(id) // Add would replace it without subtracting its cost
	m.leases.Add(id, h)
	m.bytes += h.cost()
	for m.bytes > m.budget && m.leases.Len() > 1 {
		m.leases.RemoveOldest()
	}
}

// Find returns what the lease holds of the partition for the group.
func (m *Cache) Find(id uuid.UUID, partition int64, group string) (Part, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	h, cached := m.leases.Peek(id)
	if !cached {
		return Part{}, false
	}
	for _, p := range h.parts {
		if p.Partition.ID == partition && p.GroupName == group {
			return p, true
		}
	}
	return Part{}, false
}

// End removes one cursor from a lease, and the lease with its last cursor.
func (m *Cache) End(id uuid.UUID, cursor int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	h, cached := m.leases.Peek(id)
	if !cached {
		return
	}
	if len(h.parts) == 1 {
		if h.parts[0].Cursor == cursor {
			m.leases.Remove(id)
		}
		return
	}
	m.bytes -= h.cost()
	for i := range h.parts {
		if h.parts[i].Cursor == cursor {
			h.parts = append(h.parts[:i:i], h.parts[i+1:]...)
			break
		}
	}
	m.bytes += h.cost()
}

// Advance records that the cursor's messages up to the offset low are completed.
func (m *Cache) Advance(id uuid.UUID, cursor, low int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if h, cached := m.leases.Peek(id); cached {
		for i := range h.parts {
			if p := &h.parts[i]; p.Cursor == cursor {
				p.Acked = max(p.Acked, low)
			}
		}
	}
}

// Place names a cursor.
type Place struct {
	// Partition is a row ID.
	Partition int64
	// Group is the name of the consumer group.
	Group string
}

// Holding returns those of the leases that are cached, by the cursors that they hold.
func (m *Cache) Holding(leases iter.Seq[uuid.UUID]) map[Place][]uuid.UUID {
	found := map[Place][]uuid.UUID{}
	m.mu.Lock()
	defer m.mu.Unlock()
	for id := range leases {
		if h, cached := m.leases.Peek(id); cached {
			for _, p := range h.parts {
				at := Place{p.Partition.ID, p.GroupName}
				found[at] = append(found[at], id)
			}
		}
	}
	return found
}

// Holder says who received a lease.
type Holder struct {
	// Consumer sent the pop.
	Consumer contract.Consumer
	// Queue has the leased messages.
	Queue *catalog.Queue
	// Group is the name of the consumer group.
	Group string
}

// HolderOf reports false unless this broker granted the lease and still has it cached.
func (m *Cache) HolderOf(lease uuid.UUID) (Holder, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	h, cached := m.leases.Peek(lease)
	if !cached {
		return Holder{}, false
	}
	return Holder{Consumer: h.consumer, Queue: h.parts[0].Queue, Group: h.parts[0].GroupName}, true
}

func (m *Cache) stats() (bytes, leases int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.bytes, m.leases.Len()
}
