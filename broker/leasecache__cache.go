package broker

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

// leaseMemory knows what this broker handed out under which lease, so that acks need not look their offsets up. It
// only saves the look: the cursor's row decides whether the lease still holds.
type leaseMemory struct {
	mu     sync.Mutex // guards everything below
	budget int
	bytes  int
	leases map[uuid.UUID]*heldLease
	order  *list.List // newest first
}

type heldLease struct {
	id       uuid.UUID
	consumer contract.Consumer
	parts    []heldPart
	element  *list.Element
}

// heldPart is what a lease holds of one cursor: the ids of the records from first on. Up to low they are acked already.
type heldPart struct {
	partition *catalog.Partition
	queue     *catalog.Queue
	group     int64
	groupName string
	// generation is that of the group when the claim was made, or an earlier one.
	generation int64
	conflates  bool
	cursor     int64
	first      int64
	last       int64
	low        int64
	ids        []byte
	// widened says that the claim may exceed its batch. repeated is the highest offset that was delivered before it.
	widened  bool
	repeated int64
}

func newLeaseMemory(budget int, metrics process.Metrics) *leaseMemory {
	m := &leaseMemory{budget: budget}
	m.forget()
	metrics.Gauge("lease_memory_bytes", "Size of the lease cache in bytes.", func() int {
		bytes, _ := m.stats()
		return bytes
	})
	return m
}

func (m *leaseMemory) forget() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.leases, m.order, m.bytes = map[uuid.UUID]*heldLease{}, list.New(), 0
}

func (h *heldLease) cost() int {
	n := 250 + len(h.consumer.ForwardedFor) + len(h.consumer.UserAgent) + len(h.consumer.Subject)
	n += len(h.consumer.Name)
	for i := range h.parts {
		n += 120 + len(h.parts[i].ids)
	}
	return n
}

func (m *leaseMemory) add(id uuid.UUID, consumer contract.Consumer, parts []heldPart) {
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

func (m *leaseMemory) drop(h *heldLease) {
	m.order.Remove(h.element)
	delete(m.leases, h.id)
	m.bytes -= h.cost()
}

// find returns what the lease holds of the partition for the group.
func (m *leaseMemory) find(id uuid.UUID, partition int64, group string) (heldPart, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	h := m.leases[id]
	if h == nil {
		return heldPart{}, false
	}
	for _, p := range h.parts {
		if p.partition.ID == partition && p.groupName == group {
			return p, true
		}
	}
	return heldPart{}, false
}

// end forgets one cursor of a lease.
func (m *leaseMemory) end(id uuid.UUID, cursor int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	h := m.leases[id]
	if h == nil {
		return
	}
	if len(h.parts) == 1 {
		if h.parts[0].cursor == cursor {
			m.drop(h)
		}
		return
	}
	m.bytes -= h.cost()
	for i := range h.parts {
		if h.parts[i].cursor == cursor {
			h.parts = append(h.parts[:i:i], h.parts[i+1:]...)
			break
		}
	}
	m.bytes += h.cost()
}

// advance notes that the cursor's records up to low are acked.
func (m *leaseMemory) advance(id uuid.UUID, cursor, low int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if h := m.leases[id]; h != nil {
		for i := range h.parts {
			if p := &h.parts[i]; p.cursor == cursor {
				p.low = max(p.low, low)
			}
		}
	}
}

// leasedPlace is a partition as a group sees it.
type leasedPlace struct {
	partition int64
	group     string
}

// holding tells which of the leases hold what, as far as they are remembered.
func (m *leaseMemory) holding(leases iter.Seq[uuid.UUID]) map[leasedPlace][]uuid.UUID {
	found := map[leasedPlace][]uuid.UUID{}
	m.mu.Lock()
	defer m.mu.Unlock()
	for id := range leases {
		if h := m.leases[id]; h != nil {
			for _, p := range h.parts {
				at := leasedPlace{p.partition.ID, p.groupName}
				found[at] = append(found[at], id)
			}
		}
	}
	return found
}

// leaseHolder says who received a lease.
type leaseHolder struct {
	// Consumer sent the pop.
	Consumer contract.Consumer
	// Queue has the leased messages.
	Queue *catalog.Queue
	// Group is the name of the consumer group.
	Group string
}

// HolderOf reports false unless this broker granted the lease and still has it cached.
func (m *leaseMemory) HolderOf(lease uuid.UUID) (leaseHolder, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	h := m.leases[lease]
	if h == nil {
		return leaseHolder{}, false
	}
	return leaseHolder{Consumer: h.consumer, Queue: h.parts[0].queue, Group: h.parts[0].groupName}, true
}

func (m *leaseMemory) stats() (bytes, leases int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.bytes, len(m.leases)
}
