package broker

import (
	"github.com/google/uuid"

	"waggle/pg"
)

// HandlePushWake is HandleWake for all consumers but the groups in Claimed.
func (b *Broker) HandlePushWake(wake PushWake) {
	b.watch.HandlePushWake(wake)
}

// HandleWake takes a hint of another broker. Without a tenant it counts for every tenant that has the queue; without a
// partition, for the whole queue. Over-waking costs an empty look.
func (b *Broker) HandleWake(tenant *uuid.UUID, queue, partition string) {
	b.watch.HandleWake(tenant, queue, partition)
}

// HandleCursorsMoved looks at once whether the cursors of the group, or with an empty name of any group of the queue,
// were moved: their generation tells. Nobody needs the look while nobody is parked here.
func (b *Broker) HandleCursorsMoved(tenant *uuid.UUID, queue, group string) {
	b.watch.HandleCursorsMoved(tenant, queue, group)
}

// HandleInvalidation drops what is remembered of a queue's options, and looks whether its cursors were moved.
func (b *Broker) HandleInvalidation(tenant *uuid.UUID, queue string) {
	b.watch.HandleInvalidation(tenant, queue)
}

// Repair makes up for hints that may have been lost.
func (b *Broker) Repair() {
	b.watch.Repair()
}

// EachInterest calls yield with every queue whose wakes do something here: there is a ready set, or a pop waits for the
// queue to appear, or a fetch reads it.
func (b *Broker) EachInterest(yield func(tenant uuid.UUID, queue string)) {
	b.watch.EachInterest(yield)
}

// InterestAnnounced makes up for what other brokers did not tell because they did not know yet that this one is
// interested: a look finds what was pushed, and the leases in young sets are tried, which may have ended. Whoever is
// about to wait at a young set needs the look as well.
func (b *Broker) InterestAnnounced() {
	b.watch.InterestAnnounced()
}

// NoteCompacted settles, in the background, the open messages that compaction has removed from one segment of a queue:
// those from base+lows[i] up to, but not including, base+highs[i].
func (b *Broker) NoteCompacted(history pg.History, queue int64, segment pg.Place, lows, highs []int) {
	b.watch.NoteCompacted(history, queue, segment, lows, highs)
}

// HandleTracedWake is HandleWake for a wake that a traced push led to. The span says when the wake came.
func (b *Broker) HandleTracedWake(tenant uuid.UUID, queue, partition string, push TracedPush) {
	b.HandlePushWake(PushWake{Tenant: tenant, Queue: queue, Partition: partition, Trace: &push})
}
