package broker

import (
	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/pg"
)

// HandlePushWake is HandleWake for all consumers but the groups in Claimed.
func (b *Broker) HandlePushWake(wake PushWake) {
	b.dispatcher.Wakes().HandlePushWake(wake)
}

// HandleWake takes a peer's notice that a partition may have messages. A nil tenant means every tenant with that queue,
// and an empty partition the whole queue. A needless wake costs one empty claim or poll.
func (b *Broker) HandleWake(tenant *uuid.UUID, queue, partition string) {
	b.dispatcher.Wakes().HandleWake(tenant, queue, partition)
}

// HandleCursorsMoved takes a peer's notice of a seek or a deletion, and polls if pops are waiting. An empty group means
// any group of the queue.
func (b *Broker) HandleCursorsMoved(tenant *uuid.UUID, queue, group string) {
	b.dispatcher.Wakes().HandleCursorsMoved(tenant, queue, group)
}

// HandleInvalidation takes a peer's notice that a queue has changed. It evicts the cached options, and polls if pops
// are waiting.
func (b *Broker) HandleInvalidation(tenant *uuid.UUID, queue string) {
	b.dispatcher.Wakes().HandleInvalidation(tenant, queue)
}

// AnnounceTaskRules tells the waiting pops of all brokers that the limits or pauses of a queue's tasks have changed.
// version is that of the queue's options.
func (b *Broker) AnnounceTaskRules(tenant uuid.UUID, queue string, version int64) {
	key := catalog.QueueKey{Tenant: tenant, Name: queue}
	b.catalog.Invalidate(key)
	b.dispatcher.Wakes().QueueChanged(key, version+1)
}

// Repair polls the database soon, because notifications may have been lost.
func (b *Broker) Repair() {
	b.dispatcher.Wakes().Repair()
}

// EachInterest calls yield for each queue whose wakes this broker needs, because it has recent pops or fetches for it.
func (b *Broker) EachInterest(yield func(tenant uuid.UUID, queue string)) {
	b.dispatcher.Wakes().EachInterest(yield)
}

// InterestAnnounced catches up once the peers know of a new interest. It polls for their earlier pushes, and checks the
// leases that they may have released.
func (b *Broker) InterestAnnounced() {
	b.dispatcher.Wakes().InterestAnnounced()
}

// NoteCompacted settles, in the background, the open messages that compaction has removed from one segment of a queue:
// those from base+lows[i] up to, but not including, base+highs[i].
func (b *Broker) NoteCompacted(history pg.History, queue int64, segment pg.Place, lows, highs []int) {
	b.sweeper.DropCompacted(history, queue, segment, lows, highs)
}

// NeedsWake reports whether the queue has recent pops or fetches here, other than those of the claimed groups.
func (b *Broker) NeedsWake(tenant uuid.UUID, queue string, claimed []int64) bool {
	return b.dispatcher.Wakes().NeedsWake(tenant, queue, claimed)
}
