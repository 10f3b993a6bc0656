package admin

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"waggle/broker/segment"
	"waggle/feature/admin/store"
	"waggle/internal/storage/objectread"
	"waggle/internal/storage/objectref"
	"waggle/internal/storage/objectstore"
	"waggle/pg"
)

const (
	// maxProbedBytes bounds the bodies that are read to find stopped partitions, apart from the last.
	maxProbedBytes = 32 << 20
	// The extent of damage is measured in maxMeasured partitions, for up to maxDamagePages of damagePage segments.
	maxMeasured    = 10
	maxDamagePages = 32
	damagePage     = 2048
)

// UnreadableRange is a range of tiered messages that a group needs next, and that the responding broker cannot read.
type UnreadableRange struct {
	// Reason is fault.ObjectDamaged or fault.ObjectStoreUnavailable.
	Reason string `json:"reason"`
	// Detail describes it for people.
	Detail string `json:"detail"`
	// Object is the object's name, without the store's prefix.
	Object string `json:"object"`
	// First is the first offset.
	First int64 `json:"first"`
	// End follows the last offset. Later messages may be unreadable too.
	End int64 `json:"end"`
}

// probe is a message that a group needs next.
type probe struct {
	store.OffsetPlace
	shown *DeliveryPartition
}

// checkObjects sets Unreadable or Closed in the partitions whose next messages are tiered and cannot be read.
func (r *Reader) checkObjects(
	ctx context.Context, d *Delivery, queue *store.DeliveryQueue, partitions []store.DeliveryPartition,
) error {
	var options map[string]any
	if err := json.Unmarshal(queue.Options, &options); err != nil || options[objectref.TieredMarker] != true {
		return err
	}

	probes, segments, err := r.tieredProbes(ctx, probesOf(d, queue, partitions))
	if err != nil {
		return err
	}

	bodies := r.bodies(bodyWait)
	measured := 0
	for i, failure := range bodies.resolve(ctx, segments) {
		p, stored := probes[i], &segments[i]
		if failure == nil {
			r.checkKey(queue.ID, p, stored)
			continue
		}
		if p.shown.Unreadable != nil {
			continue
		}

		p.shown.Unreadable = &UnreadableRange{
			Reason: failure.Cause().Reason, Detail: clientText(failure), Object: failure.Object,
			First: p.Offset, End: stored.Base + int64(stored.Count),
		}
		if failure.Damaged && measured < maxMeasured {
			measured++
			if err := r.measureDamage(ctx, bodies, p, failure); err != nil {
				return err
			}
		}
	}
	return nil
}

// probesOf returns the oldest unfinished and the first unread message of each partition, or with conflation its newest.
func probesOf(d *Delivery, queue *store.DeliveryQueue, partitions []store.DeliveryPartition) []probe {
	var probes []probe
	for i := range partitions {
		p := &partitions[i]
		offsets := slices.Compact([]int64{p.Next, p.NextUnread})
		if queue.Conflation {
			offsets = []int64{max(p.Next, p.End-1)}
		}

		for _, offset := range offsets {
			if offset < p.End {
				probes = append(probes, probe{store.OffsetPlace{Partition: p.ID, Offset: offset}, &d.Partitions[i]})
			}
		}
	}
	return probes
}

// tieredProbes returns the first probes whose messages are tiered, and the segment of each.
func (r *Reader) tieredProbes(ctx context.Context, all []probe) (probes []probe, segments []pg.Segment, err error) {
	places := make([]store.OffsetPlace, len(all))
	for i, p := range all {
		places[i] = p.OffsetPlace
	}
	listed, err := store.SegmentReferences(ctx, r.db, places, 1)
	if err != nil {
		return nil, nil, err
	}

	size := 0
	for i, found := range listed {
		if len(found) > 0 && found[0].Body != nil && size < maxProbedBytes {
			probes = append(probes, all[i])
			segments = append(segments, found[0])
			size += objectref.BodySize(found[0].Body)
		}
	}
	return probes, segments, nil
}

func (r *Reader) checkKey(queue int64, p probe, stored *pg.Segment) {
	if !segment.IsSealed(stored.Body) {
		return
	}
	if _, err := r.openRecord(queue, p.Partition, stored, 0); err != nil {
		p.shown.Closed = err.Error()
	}
}

// measureDamage extends a range over the following segments of its object, as far as each is known to be unreadable.
func (r *Reader) measureDamage(ctx context.Context, bodies *bodyReader, p probe, failure *objectread.Error) error {
	damage := p.shown.Unreadable
	isElsewhere := func(s pg.Segment) bool {
		reference, err := objectref.Parse(s.Body)
		return err != nil || reference.Object != failure.Object
	}
	mayBeIntact := func(other *objectread.Error) bool { return other == nil || !other.Damaged }

	for range maxDamagePages {
		from := store.OffsetPlace{Partition: p.Partition, Offset: damage.End}
		listed, err := store.SegmentReferences(ctx, r.db, []store.OffsetPlace{from}, damagePage)
		if err != nil {
			return err
		}

		lost := listed[0][:countBefore(listed[0], isElsewhere)]
		if !errors.Is(failure.Err, objectstore.ErrNotFound) {
			lost = lost[:countBefore(bodies.resolve(ctx, lost), mayBeIntact)]
		}
		for _, s := range lost {
			damage.End = s.Base + int64(s.Count)
		}
		if len(lost) < damagePage {
			break
		}
	}
	return nil
}

// countBefore counts the items before the first that matches.
func countBefore[T any](items []T, matches func(T) bool) int {
	if i := slices.IndexFunc(items, matches); i >= 0 {
		return i
	}
	return len(items)
}
