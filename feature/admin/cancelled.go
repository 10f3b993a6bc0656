package admin

import (
	"context"

	"github.com/google/uuid"

	"waggle/feature/admin/store"
	"waggle/pg"
)

// A message that is cancelled before its group reads it stays ahead of the group's cursor. The functions here correct
// what the cursors say.

// cancelledCounts has the numbers of such messages. The keys of totals have no partition.
type cancelledCounts struct{ totals, partitions map[replayPlace]int64 }

func (r *Reader) countCancelled(ctx context.Context, tenant uuid.UUID, queue, group, partition *string,
) (cancelledCounts, error) {
	rows, err := store.CountCancelled(ctx, r.db, tenant, queue, group, partition)
	if err != nil {
		return cancelledCounts{}, failed("count cancelled messages", err)
	}

	counts := cancelledCounts{totals: map[replayPlace]int64{}, partitions: map[replayPlace]int64{}}
	for _, row := range rows {
		counts.totals[replayPlace{queue: row.Queue, group: row.Group}] += row.Count
		counts.partitions[replayPlace{row.Queue, row.Group, row.Partition}] = row.Count
	}
	return counts, nil
}

// subtract lowers a backlog, and reports whether only cancelled messages were left of it. The two numbers are from
// different snapshots.
func subtract(backlog *int64, cancelled int64) (emptied bool) {
	emptied = *backlog > 0 && cancelled >= *backlog
	*backlog = max(*backlog-cancelled, 0)
	return emptied
}

func (r *Reader) subtractGroupCancelled(ctx context.Context, tenant uuid.UUID, queue *string, groups []Group) error {
	counts, err := r.countCancelled(ctx, tenant, queue, nil, nil)
	if err != nil {
		return err
	}

	for i := range groups {
		g := &groups[i]
		if subtract(&g.Lag, counts.totals[replayPlace{queue: g.Queue, group: g.Name}]) {
			g.Behind, g.TimeLag, g.State = 0, 0, GroupStable
		}
	}
	return nil
}

func (r *Reader) subtractPartitionCancelled(ctx context.Context, tenant uuid.UUID, group string, queues []GroupQueue,
) error {
	counts, err := r.countCancelled(ctx, tenant, nil, &group, nil)
	if err != nil {
		return err
	}

	for _, q := range queues {
		for i := range q.Partitions {
			p := &q.Partitions[i]
			if subtract(&p.Lag, counts.partitions[replayPlace{q.Queue, group, p.Partition}]) {
				p.TimeLag = 0
			}
		}
	}
	return nil
}

func (r *Reader) subtractDepthCancelled(ctx context.Context, tenant uuid.UUID, queue, group string, d *Depth) error {
	counts, err := r.countCancelled(ctx, tenant, &queue, &group, nil)
	if err != nil || len(counts.totals) == 0 {
		return err
	}

	d.Pending = max(d.Pending-counts.totals[replayPlace{queue: queue, group: group}], d.Processing)
	for i := range d.Partitions {
		p := &d.Partitions[i]
		ready := p.Pending - p.Processing
		emptied := subtract(&ready, counts.partitions[replayPlace{queue, group, p.Partition}])
		p.Pending = p.Processing + ready
		if emptied {
			d.PartitionsReady--
		}
		if emptied && p.Pending == 0 {
			d.PartitionsPending--
		}
	}
	return nil
}

func (r *Reader) subtractDeliveryCancelled(ctx context.Context, tenant uuid.UUID, q DeliveryQuestion, d *Delivery,
) error {
	group := storable(q.Group)
	counts, err := r.countCancelled(ctx, tenant, &q.Queue, &group, q.Partition)
	if err != nil {
		return err
	}

	d.Open.Cancelled = counts.totals[replayPlace{queue: q.Queue, group: group}]
	subtract(&d.Pending, d.Open.Cancelled)
	for i := range d.Partitions {
		p := &d.Partitions[i]
		p.Cancelled = counts.partitions[replayPlace{q.Queue, group, p.Partition}]
		if subtract(&p.Pending, p.Cancelled) {
			p.OldestAt = Moment{}
		}
	}
	return nil
}

// selectCancelled fills a selection with the cancelled messages that the group has not passed.
func (r *Reader) selectCancelled(ctx context.Context, group *store.ViewedGroup, selection *openSelection) error {
	places, err := store.ListCancelled(ctx, r.db, group, selection.from, selection.limit+1)
	if err != nil {
		return err
	}

	for _, at := range places {
		row := &store.ViewedRow{ID: -1, Partition: at.Partition}
		selection.keep(&openEntry{row: row, offset: at.Offset, state: OpenCancelled})
	}
	return nil
}

// markCancelled replaces the state of a message that the group is known to have cancelled.
func (r *Reader) markCancelled(ctx context.Context, at store.OffsetPlace, group int64, view *MessageInGroup) error {
	passed := view.State == StateCompleted || view.State == StateSkipped
	if !pg.TracksMessages(group) || !passed && view.State != StateUnread {
		return nil
	}

	cancelled, err := store.IsCancelled(ctx, r.db, group, at, passed)
	if cancelled {
		view.State = StateInGroup(OpenCancelled)
	}
	return err
}

// meetCancelled reads which unread messages of the segments are cancelled.
func (all standings) meetCancelled(ctx context.Context, db *pg.DB, segments []store.SegmentRef) error {
	var ranges []store.GroupRange
	for partition, span := range spansOf(segments) {
		for _, mark := range all[partition].groups {
			unread := store.GroupRange{
				Group: mark.GroupID, Partition: partition, Low: max(span.Low, mark.NextUnread), High: span.High,
			}
			if pg.TracksMessages(mark.GroupID) && unread.Low < unread.High {
				ranges = append(ranges, unread)
			}
		}
	}

	found, err := store.CancelledWithin(ctx, db, ranges)
	for _, at := range found {
		all[at.Partition].cancelled[at] = true
	}
	return err
}
