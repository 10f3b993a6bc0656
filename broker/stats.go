package broker

import (
	"context"

	"github.com/google/uuid"

	"waggle/internal/domain/tally"
)

// LeasedTo returns who received a lease, if this broker granted it and still has it cached.
func (b *Broker) LeasedTo(lease uuid.UUID) (consumer Consumer, known bool) {
	holder, known := b.leases.HolderOf(lease)
	return holder.Consumer, known
}

// Totals returns the counts of requests and messages since the start.
func (b *Broker) Totals() Totals {
	return b.activities.Totals()
}

// GiveBackActivity restores counts that could not be stored, so that they are reported again.
func (b *Broker) GiveBackActivity(lost []QueueActivity) {
	b.activities.GiveBackActivity(lost)
}

// TakeCounts returns the numbers of failed flushes and of committed transactions since the last call.
func (b *Broker) TakeCounts() (failures, transactions int64) {
	return b.activities.TakeCounts()
}

// GiveBackCounts restores a result of TakeCounts that could not be stored.
func (b *Broker) GiveBackCounts(failures, transactions int64) {
	b.activities.GiveBackCounts(failures, transactions)
}

// FlushTouched tells the statistics which partitions' cursors have moved here.
func (b *Broker) FlushTouched(ctx context.Context) error {
	return b.touched.FlushTouched(ctx)
}

// Parked is the number of pops that wait.
func (b *Broker) Parked() int { return b.dispatcher.Waiting() }

// Batching reports how requests have shared flushes since the start.
func (b *Broker) Batching() Batching {
	batching := b.commits.Batching()
	batching.FillWaits, batching.FillWait = b.dispatcher.FillWaits()
	batching.Targeted, batching.Wildcard = b.pops.Arrivals()
	return batching
}

// Tally returns the sheet on which this broker counts the jobs and workers of each group.
func (b *Broker) Tally() *tally.Sheet { return b.tally }

// TaskTally returns the sheet on which this broker counts the attempts of each task.
func (b *Broker) TaskTally() *tally.TaskSheet { return b.taskTally }

// TakeActivity returns the counts of each active queue since the last call, and its waiting pops.
func (b *Broker) TakeActivity() []QueueActivity {
	return b.activities.Take(b.dispatcher.WaitingByQueue())
}

// NoteRemoved counts the messages of a queue that retention took away, and closes those that were open.
func (b *Broker) NoteRemoved(queue, expired, completed, evicted, steps int64) {
	b.activities.Of(queue).CountRemoved(expired, completed, evicted, steps)
	if expired+evicted > 0 {
		b.sweeper.DropRemovedSoon(queue)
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

// ParkedByName counts the waiting pops by queue name, over all tenants.
func (b *Broker) ParkedByName() map[string]int64 {
	return b.dispatcher.WaitingByName()
}

// Consumers returns how many pops of a group are waiting on this broker, and whether it has popped here in the last
// minute.
func (b *Broker) Consumers(
	ctx context.Context, tenant uuid.UUID, queue, group string,
) (parked int, popped bool, err error) {
	return b.dispatcher.Consumers(ctx, tenant, queue, group)
}

// PollsFail reports whether the last poll of the database for waiting pops has failed.
func (b *Broker) PollsFail() bool { return b.dispatcher.PollsFail() }
