package ephemeral

import "maps"

// What is charged to the broker's limit, besides payloads and names.
const (
	// entryOverhead is for a message, a lease or a map entry, with the spare capacity around it.
	entryOverhead = 128
	// cursorOverhead includes one lease, so that a group can consume however full the broker is.
	cursorOverhead = 2 * entryOverhead
	// containerOverhead is for a queue, a partition or a group, with its empty maps.
	containerOverhead = 512
)

// pushLimit leaves a sixteenth of the memory to consumers, which could not empty a full broker without it.
func (s *Service) pushLimit() int64 { return s.maxBytes - s.maxBytes/16 }

// leaseLimit leaves half of that to groups and cursors, so that a group that never acks cannot lock others out.
func (s *Service) leaseLimit() int64 { return s.maxBytes - s.maxBytes/32 }

// makeRoom reports whether more bytes fit below the limit. It removes consumed messages if they do not.
func (s *Service) makeRoom(bytes, limit int64) bool {
	for _, q := range s.queues {
		if s.bytes+bytes <= limit {
			break
		}
		q.reclaim(0)
	}
	return s.bytes+bytes <= limit
}

func containerCost(name string) int64 { return containerOverhead + int64(len(name)) }

func (m *message) cost() int64 { return entryOverhead + int64(cap(m.payload)) }

// leaseCost is the charge for the leases of one cursor.
func leaseCost(leases int) int64 { return int64(max(leases-1, 0)) * entryOverhead }

// chargeLeases must follow every change of a cursor's leases.
func (s *Service) chargeLeases(c *cursor) {
	s.bytes += leaseCost(len(c.leases)) - leaseCost(c.charged)
	c.charged = len(c.leases)
	c.leases, c.allocated = shrink(c.leases, c.allocated)
}

// shrink copies the items if they use less than two fifths of their array. It takes and returns the array's length,
// which the capacity does not tell once items were removed from the front.
func shrink[T any](items []T, allocated int) ([]T, int) {
	allocated = max(allocated, cap(items))
	if 5*len(items) >= 2*allocated {
		return items, allocated
	}

	items = append([]T(nil), items...)
	return items, cap(items)
}

// shrinkMap copies a map, because deleting entries frees none of its memory.
func shrinkMap[V any](m map[string]V) map[string]V { return maps.Collect(maps.All(m)) }
