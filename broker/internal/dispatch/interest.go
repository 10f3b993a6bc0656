package dispatch

import (
	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
)

// EachInterest calls yield for each queue whose wakes this broker needs, because it has recent pops or fetches for it.
func (d *Dispatcher) EachInterest(yield func(tenant uuid.UUID, queue string)) {
	for _, key := range d.interests() {
		yield(key.Tenant, key.Name)
	}
	for _, name := range d.logs.Queues() {
		yield(name.Tenant, name.Queue)
	}
}

// Interested says that wakes of the queue do something here from now on.
func (d *Dispatcher) Interested(key catalog.QueueKey) {
	if d.onInterest != nil {
		d.onInterest(key.Tenant, key.Name)
	}
}

// InterestAnnounced catches up once the peers know of a new interest. It polls for their earlier pushes, and checks the
// leases that they may have released.
func (d *Dispatcher) InterestAnnounced() {
	d.logs.PollSoon()
	d.announced()
}
