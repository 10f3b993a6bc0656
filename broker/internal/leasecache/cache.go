package leasecache

import (
	"container/list"
	"iter"
	"slices"
	"sync"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/process"
)

// Cache has the most recent leases that this broker has granted. It is safe for concurrent use.
type Cache struct {
	mu     sync.Mutex // guards everything below
	budget int
	bytes  int
	leases map[uuid.UUID]*heldLease
	order  *list.List // newest first
}

type heldLease struct {
	id       uuid.UUID
	consumer contract.Consumer
	parts    []Part
	element  *list.Element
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
	m.leases, m.order, m.bytes = map[uuid.UUID]*heldLease{}, list.New(), 0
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
	h := &heldLease{id: id, consumer: consumer, parts: slices.Clone(parts)}
	m.mu.Lock()
	defer m.mu.Unlock()
	h.element = m.order.PushFront(h)
	m.leases[id] = h
	m.bytes += h.cost()
	for m.bytes > m.budget && m.order.Len() > 1 {
		m.drop(m.order.Back().Value.(*heldLease))
	}
}

func (m *Cache) drop(h *heldLease) {
	m.order.Remove(h.element)
	delete(m.leases, h.id)
	m.bytes -= h.cost()
}

// Find returns what the lease holds of the partition for the group.
func (m *Cache) Find(id uuid.UUID, partition int64, group string) (Part, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	h := m.leases[id]
	if h == nil {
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
	h := m.leases[id]
	if h == nil {
		return
	}
	if len(h.parts) == 1 {
		if h.parts[0].Cursor == cursor {
			m.drop(h)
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
	if h := m.leases[id]; h != nil {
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
		if h := m.leases[id]; h != nil {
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
	h := m.leases[lease]
	if h == nil {
		return Holder{}, false
	}
	return Holder{Consumer: h.consumer, Queue: h.parts[0].Queue, Group: h.parts[0].GroupName}, true
}

func (m *Cache) stats() (bytes, leases int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.bytes, len(m.leases)
}
