package dispatch

import (
	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
)

// EachInterest calls yield for each queue whose wakes this broker needs, because it has recent pops or fetches for it.
func (w *Dispatcher) EachInterest(yield func(tenant uuid.UUID, queue string)) {
	for _, key := range w.interests() {
		yield(key.Tenant, key.Name)
	}
	for _, name := range w.logs.Queues() {
		yield(name.Tenant, name.Queue)
	}
}

// interested says that wakes of the queue do something here from now on.
func (w *Dispatcher) interested(key catalog.QueueKey) {
	if w.onInterest != nil {
		w.onInterest(key.Tenant, key.Name)
	}
}

// InterestAnnounced catches up once the peers know of a new interest. It polls for their earlier pushes, and checks the
// leases that they may have released.
func (w *Dispatcher) InterestAnnounced() {
	w.logs.PollSoon()
	w.announced()
}
