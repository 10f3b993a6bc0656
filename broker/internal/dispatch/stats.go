package dispatch

import (
	"context"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
)

// ParkedByName counts the waiting pops by queue name, over all tenants.
func (d *Dispatcher) ParkedByName() map[string]int64 {
	out := map[string]int64{}
	parked := d.WaitingByQueue()

	for id, n := range parked {
		if q := d.catalog.CachedByID(id); q != nil {
			out[q.Name] += n
		}
	}
	return out
}

// Consumers returns how many pops of a group are waiting on this broker, and whether it has popped here in the last
// minute.
func (d *Dispatcher) Consumers(
	ctx context.Context, tenant uuid.UUID, queue, group string,
) (parked int, popped bool, err error) {
	// A configure has just made it forgotten.
	q, err := d.catalog.Find(ctx, catalog.QueueKey{Tenant: tenant, Name: queue})
	if q == nil {
		return 0, false, err
	}
	parked, popped = d.waitersOf(namedSet{q.ID, group})
	return parked, popped, nil
}

// Stats is a snapshot of a dispatcher.
type Stats struct {
	// Sets counts the ready sets, and Entries their partitions. Leased and Delayed count the entries in those states.
	Sets, Entries, Leased, Delayed int
	// CachedClaims counts the partitions for which a claim has been made from cached segments alone.
	CachedClaims int
	// Expecting counts the pops that Expect has recorded.
	Expecting int
	// SafePoint is the time from which the next poll scans.
	SafePoint time.Time
}

// Stats takes time in proportion to the number of ready sets.
func (d *Dispatcher) Stats() Stats {
	d.mu.Lock()
	defer d.mu.Unlock()
	stats := Stats{Sets: len(d.sets), Expecting: len(d.expecting), SafePoint: d.since, CachedClaims: d.cachedClaims}
	for _, s := range d.sets {
		stats.Entries += len(s.entries)
		stats.Leased += len(s.leased)
		stats.Delayed += len(s.delayed)
	}
	return stats
}

// Claims counts the waiting pops whose claim is in flight, and those that are still owed one.
func (d *Dispatcher) Claims() (inFlight, owed int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for c := range d.parkedCalls() {
		if c.claiming {
			inFlight++
		} else if c.isOwedClaim() {
			owed++
		}
	}
	return inFlight, owed
}

// Notified reports whether the pinned pops of a partition have had news of their own, with key or message delivery.
func (d *Dispatcher) Notified(s *ReadySet, partition string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return s.messages != nil && s.messages.lists[partition].news != 0
}

// PollsFail reports whether the last poll of the database has failed.
func (d *Dispatcher) PollsFail() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.failing
}
