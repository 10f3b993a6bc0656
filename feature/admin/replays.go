package admin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/feature/admin/store"
	"waggle/internal/domain/grant"
	"waggle/pg"
)

// A pending replay is an unfinished message of its group, but cursors do not count it, and the statements that read
// cursors also run before its table exists. The functions here add the replays to those statements' results.

// replayPlace has an empty partition for a group's total.
type replayPlace struct{ queue, group, partition string }

// replayCounts holds the pending replays of one tenant.
type replayCounts map[replayPlace]pg.PendingReplayCount

func (r *Reader) countReplays(ctx context.Context, tenant uuid.UUID, f pg.PendingReplayFilter) (replayCounts, error) {
	f.Tenant = &tenant
	rows, err := r.db.PendingReplays(ctx, f)
	if err != nil {
		return nil, failed("count pending replays", err)
	}

	counts := make(replayCounts, len(rows))
	for _, row := range rows {
		counts[replayPlace{row.Queue, row.Group, row.Partition}] = row
	}
	return counts, nil
}

func (c replayCounts) sum() (total pg.PendingReplayCount) {
	for _, count := range c {
		total.Count += count.Count
		total.Leased += count.Leased
		total.IdlePartitions += count.IdlePartitions
		total.ReadyPartitions += count.ReadyPartitions
		total.Seconds = max(total.Seconds, count.Seconds)
	}
	return total
}

func (r *Reader) addGroupReplays(ctx context.Context, tenant uuid.UUID, queue *string, groups []Group) error {
	counts, err := r.countReplays(ctx, tenant, pg.PendingReplayFilter{Queue: queue})
	if err != nil {
		return err
	}

	for i := range groups {
		g := &groups[i]
		replays := counts[replayPlace{queue: g.Queue, group: g.Name}]
		g.PendingReplays = replays.Count
		g.Lag += replays.Count
		g.Behind += replays.IdlePartitions
		g.TimeLag = max(g.TimeLag, seconds(replays.Seconds))
		if g.State == GroupStable && g.TimeLag > laggingAfter {
			g.State = GroupLagging
		}
	}
	return nil
}

func (r *Reader) addPartitionReplays(ctx context.Context, tenant uuid.UUID, group string, queues []GroupQueue) error {
	counts, err := r.countReplays(ctx, tenant, pg.PendingReplayFilter{Group: &group, ByPartition: true})
	if err != nil {
		return err
	}

	for _, q := range queues {
		for i := range q.Partitions {
			p := &q.Partitions[i]
			replays := counts[replayPlace{q.Queue, group, p.Partition}]
			p.Lag += replays.Count
			p.TimeLag = max(p.TimeLag, seconds(replays.Seconds))
			p.LeaseActive = p.LeaseActive || replays.Leased > 0
		}
	}
	return nil
}

// withLaggingReplays also lists the partitions in which only replays have waited that long, with those replays.
func (r *Reader) withLaggingReplays(ctx context.Context, tenant uuid.UUID, lagging []Lagging, behind time.Duration,
) ([]Lagging, error) {
	counts, err := r.countReplays(ctx, tenant, pg.PendingReplayFilter{ByPartition: true})
	if len(counts) == 0 {
		return lagging, err
	}

	for i := range lagging {
		l := &lagging[i]
		place := replayPlace{l.Queue, l.Group, l.Partition}
		replays := counts[place]
		delete(counts, place)

		l.Lag += replays.Count
		if age := seconds(replays.Seconds); age > l.TimeLag {
			l.TimeLag, l.Oldest = age, replays.Oldest
		}
	}

	access := grant.From(ctx)
	for _, c := range counts {
		if !access.Allows(grant.ToInspect(c.Queue)) {
			continue
		}
		if seconds(c.Seconds) >= behind {
			lagging = append(lagging, Lagging{
				Group: c.Group, Queue: c.Queue, Partition: c.Partition, PartitionID: r.ids.Partition(c.PartitionID),
				Lag: c.Count, TimeLag: seconds(c.Seconds), Oldest: c.Oldest,
			})
		}
	}

	slices.SortStableFunc(lagging, func(a, b Lagging) int { return cmp.Compare(b.TimeLag, a.TimeLag) })
	return lagging[:min(len(lagging), maxLagging)], nil
}

func (r *Reader) addDepthReplays(ctx context.Context, tenant uuid.UUID, queue, group string, depth *Depth) error {
	counts, err := r.countReplays(ctx, tenant, pg.PendingReplayFilter{Queue: &queue, Group: &group, ByPartition: true})
	if err != nil {
		return err
	}

	total := counts.sum()
	depth.Pending += total.Count
	depth.Processing += total.Leased
	depth.PartitionsPending += total.IdlePartitions
	depth.PartitionsReady += total.ReadyPartitions

	for i := range depth.Partitions {
		p := &depth.Partitions[i]
		replays := counts[replayPlace{queue, group, p.Partition}]
		p.Pending += replays.Count
		p.Processing += replays.Leased
	}
	return nil
}

func (r *Reader) addDeliveryReplays(ctx context.Context, tenant uuid.UUID, q DeliveryQuestion, d *Delivery) error {
	group := storable(q.Group)
	filter := pg.PendingReplayFilter{Queue: &q.Queue, Group: &group, Partition: q.Partition, ByPartition: true}
	counts, err := r.countReplays(ctx, tenant, filter)
	if err != nil {
		return err
	}

	total := counts.sum()
	d.Pending += total.Count
	d.Processing += total.Leased
	d.ReplayLagSeconds = total.Seconds
	for i := range d.Partitions {
		p := &d.Partitions[i]
		replays := counts[replayPlace{q.Queue, group, p.Partition}]
		p.Pending += replays.Count
		p.Processing += replays.Leased
	}

	if q.TransactionID != nil && total.Count > 0 {
		filter.TransactionID = storableOrNil(q.TransactionID)
		counts, err = r.countReplays(ctx, tenant, filter)
	}
	d.PendingReplays = counts.sum().Count
	return err
}

// describeReplay completes a message from its replay, because the log may no longer have it. A replay that was settled
// meanwhile stays without IDs.
func (l *openLister) describeReplay(ctx context.Context, at store.OffsetPlace, m *OpenMessage) error {
	replay, err := store.FindReplay(ctx, l.reader.db, l.group, at)
	if replay == nil {
		return err
	}

	m.ID, m.TransactionID, m.Encrypted = replay.MessageID.String(), replay.TransactionID, replay.Sealed
	if m.LastError == "" {
		m.LastError = l.reader.keys.ShowErrorStart(l.queue, replay.Error)
	}
	if replay.Payload == nil {
		return nil
	}

	l.bytes += len(replay.Payload)
	metadata, _, err := l.reader.openLetter(&pg.ListedDeadLetter{
		Payload: replay.Payload, Sealed: replay.Sealed,
		QueueID: l.queue, PartitionID: at.Partition, Offset: at.Offset, Group: replay.Group,
	})
	if err == nil {
		m.setKeyAndTask(metadata)
	}
	return nil
}
