package dispatch

import (
	"context"

	"waggle/broker/internal/delivery"
	"waggle/internal/domain/tally"
	"waggle/pg"
)

// RoundEnded updates the metrics, and wakes the pops that the round may concern, here and on other brokers.
func (d *Dispatcher) RoundEnded(event *delivery.Event) {
	for _, id := range event.Partitions {
		d.touched.Add(id)
	}
	if counts := event.Counts; counts != (delivery.Counts{}) {
		d.Count(d.activities.Of(event.Group.Queue), counts)
		group := tally.Group{Queue: event.Group.Queue, Name: event.Group.Name}
		d.tally.Add(group, tally.Counts{Failed: int64(counts.Failed)})
	}

	d.serveAfterRound(event)
	if event.Announce == 0 {
		return
	}

	// If the names are not cached, the peers' polls find the change.
	if q, p := d.catalog.CachedOwner(event.Announce); q != nil {
		d.hints.Wake(q.Tenant, q.Name, p.Name)
	}
}

// DropRemoved settles the queue's open messages that are no longer in the log.
func (d *Dispatcher) DropRemoved(ctx context.Context, queue int64) error {
	leased, err := d.delivery.DropTruncated(ctx, queue)
	if leased {
		d.DropRemovedSoon(queue)
	}
	return err
}

// DropRemovedSoon is DropRemoved in the background.
func (d *Dispatcher) DropRemovedSoon(queue int64) {
	d.delivery.Sweep(d.tasks.Context(), d.db.CurrentHistory(), queue, nil)
}

// NoteCompacted settles, in the background, the open messages that compaction has removed from one segment of a queue:
// those from base+lows[i] up to, but not including, base+highs[i].
func (d *Dispatcher) NoteCompacted(history pg.History, queue int64, segment pg.Place, lows, highs []int) {
	removals := make([]delivery.Removal, len(lows))
	for i := range removals {
		removals[i].Partition = segment.Partition
		removals[i].Span = delivery.Span{First: segment.Base + int64(lows[i]), End: segment.Base + int64(highs[i])}
	}
	d.delivery.Sweep(d.tasks.Context(), history, queue, removals)
}
