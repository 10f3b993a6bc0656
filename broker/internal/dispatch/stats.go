package dispatch

import (
	"context"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/dispatch/readyset"
)

// Waiting counts the waiting pops.
func (d *Dispatcher) Waiting() int {
	d.mu.Lock()
	defer d.unlock()
	return d.waiting
}

// WaitingByQueue counts the waiting pops by queue ID.
func (d *Dispatcher) WaitingByQueue() map[int64]int64 {
	d.mu.Lock()
	defer d.unlock()
	counts := map[int64]int64{}
	for _, s := range d.sets.byKey {
		if s.waiters.count > 0 {
			counts[s.key.queue] += int64(s.waiters.count)
		}
	}
	return counts
}

// WaitingByName counts the waiting pops by queue name, over all tenants.
func (d *Dispatcher) WaitingByName() map[string]int64 {
	counts := map[string]int64{}
	for id, count := range d.WaitingByQueue() {
		if q := d.catalog.CachedByID(id); q != nil {
			counts[q.Name] += count
		}
	}
	return counts
}

// Consumers returns how many pops of a group are waiting on this broker, and whether it has popped here in the last
// minute.
func (d *Dispatcher) Consumers(
	ctx context.Context, tenant uuid.UUID, queue, group string,
) (waiting int, hasPopped bool, err error) {
	q, err := d.catalog.Find(ctx, catalog.QueueKey{Tenant: tenant, Name: queue}) // new options may have evicted it
	if q == nil {
		return 0, false, err
	}

	d.mu.Lock()
	defer d.unlock()
	s := d.sets.byName[setName{q.ID, group}]
	if s == nil {
		return 0, false, nil
	}
	return s.waiters.count, true, nil
}

// FillWaits returns how many pops minPopWaitTime has held, and for how long in total.
func (d *Dispatcher) FillWaits() (int64, time.Duration) {
	return d.metrics.fillWaits.Load(), time.Duration(d.metrics.fillNanos.Load())
}

// PollsFail reports whether the last poll of the database has failed.
func (d *Dispatcher) PollsFail() bool { return d.poller.Status().IsFailing }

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
	defer d.unlock()
	stats := Stats{
		Sets: len(d.sets.byKey), Expecting: len(d.newQueues.expecting), SafePoint: d.poller.Status().SafePoint,
		CachedClaims: d.partitions.cachedClaims,
	}
	for _, s := range d.sets.byKey {
		stats.Entries += s.partitions.Len()
		stats.Leased += s.partitions.Count(readyset.Leased)
		stats.Delayed += s.partitions.Count(readyset.Delayed)
	}
	return stats
}

// Claims counts the calls in line whose claim is in flight, and those that are still owed one.
func (d *Dispatcher) Claims() (inFlight, owed int) {
	d.mu.Lock()
	defer d.unlock()
	for c := range d.callsInLine() {
		if c.phase.hasClaim() {
			inFlight++
		} else if c.isOwedClaim() {
			owed++
		}
	}
	return inFlight, owed
}

// Notified reports whether the pinned pops of a partition have had news of their own, with key or message delivery.
func (s *ReadySet) Notified(partition string) bool {
	s.dispatcher.mu.Lock()
	defer s.dispatcher.unlock()
	m, hasMessageDelivery := s.mode.(*messageMode)
	return hasMessageDelivery && m.lines[partition].news != 0
}
