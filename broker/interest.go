package broker

import (
	"time"

	"github.com/google/uuid"
)

// youngSet is the age up to which a ready set may have been unknown to other brokers when they released leases.
const youngSet = 5 * time.Second

// EachInterest calls yield with every queue whose wakes do something here: there is a ready set, or a pop waits for the
// queue to appear, or a fetch reads it.
func (b *Broker) EachInterest(yield func(tenant uuid.UUID, queue string)) {
	for _, key := range b.watch.interests() {
		yield(key.tenant, key.name)
	}
	for _, name := range b.logs.Queues() {
		yield(name.Tenant, name.Queue)
	}
}

// interested says that wakes of the queue do something here from now on.
func (b *Broker) interested(key queueKey) {
	if b.config.Interested != nil {
		b.config.Interested(key.tenant, key.name)
	}
}

// InterestAnnounced makes up for what other brokers did not tell because they did not know yet that this one is
// interested: a look finds what was pushed, and the leases in young sets are tried, which may have ended. Whoever is
// about to wait at a young set needs the look as well.
func (b *Broker) InterestAnnounced() {
	b.logs.PollSoon()
	b.watch.announced()
}
