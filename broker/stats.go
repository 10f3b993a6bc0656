package broker

import (
	"context"

	"github.com/google/uuid"

	"waggle/internal/domain/tally"
)

// LeasedTo says who was given the lease, if this broker gave it and still knows.
func (b *Broker) LeasedTo(lease uuid.UUID) (consumer Consumer, known bool) {
	holder, known := b.leases.HolderOf(lease)
	return holder.Consumer, known
}

// Totals returns them.
func (b *Broker) Totals() Totals {
	return b.activities.Totals()
}

// GiveBackActivity adds what could not be written, so that the next call returns it again.
func (b *Broker) GiveBackActivity(lost []QueueActivity) {
	b.activities.GiveBackActivity(lost)
}

// TakeCounts is how many flushes the database did not take, and how many transactions it did, since the last call.
func (b *Broker) TakeCounts() (failures, transactions int64) {
	return b.activities.TakeCounts()
}

// GiveBackCounts adds what could not be written, so that the next call returns it again.
func (b *Broker) GiveBackCounts(failures, transactions int64) {
	b.activities.GiveBackCounts(failures, transactions)
}

// FlushTouched tells the statistics which partitions' cursors have moved here.
func (b *Broker) FlushTouched(ctx context.Context) error {
	return b.touched.FlushTouched(ctx)
}

// Parked is the number of pops that wait.
func (b *Broker) Parked() int { return b.watch.Waiting() }

// Batching reports how requests have shared flushes since the start.
func (b *Broker) Batching() Batching {
	batching := b.commits.Batching()
	batching.FillWaits, batching.FillWait = b.watch.FillWaits()
	batching.Targeted, batching.Wildcard = b.pops.Arrivals()
	return batching
}

// Tally returns the sheet on which this broker counts the jobs and workers of each group.
func (b *Broker) Tally() *tally.Sheet { return b.tally }

// TakeActivity returns what was done for queues since the last call, and how many consumers are parked now. Queues for
// which nothing was done are left out.
func (b *Broker) TakeActivity() []QueueActivity {
	return b.activities.Take(b.watch.WaitingByQueue())
}

// NoteRemoved counts the messages of a queue that retention took away, and closes those that were open.
func (b *Broker) NoteRemoved(queue, expired, completed, evicted, steps int64) {
	b.activities.Of(queue).CountRemoved(expired, completed, evicted, steps)
	if expired+evicted > 0 {
		b.watch.DropRemovedSoon(queue)
	}
}

// TouchPartitions asks the statistics to count partitions again, after their cursors were written elsewhere.
func (b *Broker) TouchPartitions(ids []int64) {
	for _, id := range ids {
		b.touched.Add(id)
	}
}

// HighestMaxOpen returns how many open messages of one group fit in this broker's memory. It replaces a higher maxOpen.
func (b *Broker) HighestMaxOpen() int { return b.delivery.HighestMaxOpen() }

// ParkedByName counts the pops that wait, by the names of their queues, those of all tenants together.
func (b *Broker) ParkedByName() map[string]int64 {
	return b.watch.ParkedByName()
}

// Consumers says how many pops of a group wait here for messages of a queue, and whether the group has popped from it here
// in the last minute: for so long its ready set is kept.
func (b *Broker) Consumers(ctx context.Context, tenant uuid.UUID, queue, group string) (parked int, popped bool, err error) {
	return b.watch.Consumers(ctx, tenant, queue, group)
}
