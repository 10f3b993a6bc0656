package broker

import (
	"context"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
)

// ParkedByName counts the pops that wait, by the names of their queues, those of all tenants together.
func (w *watch) ParkedByName() map[string]int64 {
	out := map[string]int64{}
	parked := w.parkedByQueue()

	for id, n := range parked {
		if q := w.catalog.CachedByID(id); q != nil {
			out[q.Name] += n
		}
	}
	return out
}

// Consumers says how many pops of a group wait here for messages of a queue, and whether the group has popped from it here
// in the last minute: for so long its ready set is kept.
func (w *watch) Consumers(ctx context.Context, tenant uuid.UUID, queue, group string) (parked int, popped bool, err error) {
	q, err := w.catalog.Find(ctx, catalog.QueueKey{Tenant: tenant, Name: queue}) // a configure has just made it forgotten
	if q == nil {
		return 0, false, err
	}
	parked, popped = w.waitersOf(namedSet{q.ID, group})
	return parked, popped, nil
}

// dispatchStats is a snapshot of a dispatcher.
type dispatchStats struct {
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
func (w *watch) Stats() dispatchStats {
	w.mu.Lock()
	defer w.mu.Unlock()
	stats := dispatchStats{Sets: len(w.sets), Expecting: len(w.expecting), SafePoint: w.since, CachedClaims: w.cachedClaims}
	for _, s := range w.sets {
		stats.Entries += len(s.entries)
		stats.Leased += len(s.leased)
		stats.Delayed += len(s.delayed)
	}
	return stats
}

// Claims counts the waiting pops whose claim is in flight, and those that are still owed one.
func (w *watch) Claims() (inFlight, owed int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for c := range w.parkedCalls() {
		if c.claiming {
			inFlight++
		} else if c.isOwedClaim() {
			owed++
		}
	}
	return inFlight, owed
}
