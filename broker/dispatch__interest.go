package broker

import (
	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
)

// EachInterest calls yield with every queue whose wakes do something here: there is a ready set, or a pop waits for the
// queue to appear, or a fetch reads it.
func (w *watch) EachInterest(yield func(tenant uuid.UUID, queue string)) {
	for _, key := range w.interests() {
		yield(key.Tenant, key.Name)
	}
	for _, name := range w.logs.Queues() {
		yield(name.Tenant, name.Queue)
	}
}

// interested says that wakes of the queue do something here from now on.
func (w *watch) interested(key catalog.QueueKey) {
	if w.onInterest != nil {
		w.onInterest(key.Tenant, key.Name)
	}
}

// InterestAnnounced makes up for what other brokers did not tell because they did not know yet that this one is
// interested: a look finds what was pushed, and the leases in young sets are tried, which may have ended. Whoever is
// about to wait at a young set needs the look as well.
func (w *watch) InterestAnnounced() {
	w.logs.PollSoon()
	w.announced()
}
