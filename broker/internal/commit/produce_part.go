package commit

import (
	"context"
	"slices"
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/producer"
	"waggle/broker/segment"
	"waggle/internal/domain/sequence"
	"waggle/pg"
)

// RecordBatches are Kafka record batches for one partition.
type RecordBatches struct {
	// Queue must have its Kafka mark.
	Queue *catalog.Queue
	// Partition belongs to Queue.
	Partition *catalog.Partition
	// Format is the lowest record format that holds the records.
	Format int16
	// State has found the batches to be new. It is nil if none is idempotent.
	State *producer.State
	// Sequences and Segments have an element for each batch.
	Sequences []sequence.Batch
	Segments  [][]*segment.Builder
}

// AppendBatches stores the batches in one flush, and returns the offset of each. It returns ErrReroute if it has stored
// nothing because the queue or the state was outdated.
func (svc *Service) AppendBatches(ctx context.Context, batches RecordBatches) ([]int64, error) {
	done := make(chan struct{})
	produced := &producedGroup{state: batches.State}
	g := &Batch{
		queue:     batches.Queue,
		partition: batches.Partition,
		requires:  requirements{format: batches.Format, topic: true},
		produced:  produced,
		done:      func() { close(done) },
	}
	for i, batch := range batches.Sequences {
		g.bytes += produced.add(batch, batches.Segments[i])
	}
	if produced.records == 0 {
		return nil, nil
	}

	svc.submit(ctx, g)
	<-done
	if g.cause.Reason != "" {
		return nil, g.cause
	}
	batches.Queue.Activity.CountPush(produced.records)
	return produced.offsets, nil
}

// Compress packs a large segment of an unencrypted queue on the caller's goroutine, which saves its lane the time.
func (svc *Service) Compress(q *catalog.Queue, p *catalog.Partition, records *segment.Builder) {
	if records.Size() >= packedAhead {
		stateOf(p).packer.Pack(records, q.Format)
	}
}

// Encode returns the stored form of a segment, which is encrypted if sealed is set or the queue requires it.
func (svc *Service) Encode(
	q *catalog.Queue, p *catalog.Partition, records *segment.Builder, sealed bool,
) ([]byte, error) {
	packer := &stateOf(p).packer
	if q.Options.EncryptionEnabled || sealed {
		return packer.Sealed(records, svc.keys.Segment(q.ID, p.ID))
	}
	return packer.Body(records, q.Format), nil
}

// producedGroup is the content of a Batch that comes from Produce. Its records need no IDs or results of their
// own, so they stay in the builders that their caller made.
type producedGroup struct {
	// batches, segments and offsets have the same indexes.
	batches  []sequence.Batch
	segments [][]*segment.Builder
	// offsets count from the part's first record until the part is stored.
	offsets []int64
	records int
	// state is nil if the call has no idempotent batch.
	state *producer.State
}

// add returns the size of the batch.
func (g *producedGroup) add(batch sequence.Batch, segments []*segment.Builder) (bytes int) {
	g.batches = append(g.batches, batch)
	g.segments = append(g.segments, segments)
	g.records += int(batch.Count)
	for _, records := range segments {
		bytes += records.Size()
	}
	return bytes
}

// count is the number of records in the group.
func (g *Batch) count() int {
	if g.produced != nil {
		return g.produced.records
	}
	return len(g.records)
}

// count is the number of records that the part appends.
func (p *part) count() (n int) {
	for _, records := range p.builders {
		n += records.Len()
	}
	return n
}

// partProducers is what a part knows about the idempotent producers of its groups.
type partProducers struct {
	// state is nil if there are none.
	state *producer.State
	// known is the offset below which their batches have been checked, and checked is when.
	known   int64
	checked time.Time
	// batches has the indexes of the part's builders, or is empty.
	batches []pg.ProducerBatches
}

// of returns the batches that begin in the part's i-th segment.
func (p *partProducers) of(i int) pg.ProducerBatches {
	if i >= len(p.batches) {
		return nil
	}
	return p.batches[i]
}

// checkProducers returns the groups to their callers whose batches are no longer known to be new. That includes a
// producer's second group, which it has sent over another connection.
func (p *part) checkProducers() {
	p.producers = partProducers{}
	var seen map[int64]*Batch
	p.groups = slices.DeleteFunc(p.groups, func(g *Batch) bool {
		if g.produced == nil || g.produced.state == nil {
			return false
		}
		if seen == nil {
			seen = map[int64]*Batch{}
		}

		admitted := p.producers.admit(g, seen)
		if !admitted {
			g.fail(ErrReroute)
		}
		return !admitted
	})
}

func (p *partProducers) admit(g *Batch, seen map[int64]*Batch) bool {
	state := g.produced.state
	verdicts, head := state.Check(g.produced.batches)
	if !AllNew(verdicts) || p.state != nil && p.state != state {
		return false
	}
	for _, batch := range g.produced.batches {
		if other := seen[batch.Producer]; batch.Producer >= 0 && other != nil && other != g {
			return false
		}
		seen[batch.Producer] = g
	}

	if p.state == nil { // the head only rises, so the first is the lowest
		*p = partProducers{state: state, known: head, checked: time.Now()}
	}
	return true
}

// packProduced adds segments for the groups that come from Produce, after those of the other groups.
func (p *part) packProduced() {
	pieces, records, bytes := 0, 0, 0
	for _, g := range p.groups {
		if g.produced == nil {
			continue
		}
		for _, segments := range g.produced.segments {
			pieces += len(segments)
		}
		records += g.produced.records
		bytes += g.bytes
	}

	packer := producedPacker{part: p, next: int64(p.count()), only: pieces == 1, records: records, bytes: bytes}
	for _, g := range p.groups {
		if g.produced != nil {
			packer.add(g.produced)
		}
	}
}

// producedPacker joins the builders of callers into a part's segments. It never changes them, because a part may be
// built several times.
type producedPacker struct {
	part *part
	// next is the position in the part of the next record.
	next int64
	// only says that there is a single builder, which needs no copy.
	only bool
	// records and bytes are still to be added.
	records, bytes int
	// open is the part's last builder, if it may be extended.
	open *segment.Builder
}

func (k *producedPacker) add(g *producedGroup) {
	g.offsets = g.offsets[:0]
	for i, batch := range g.batches {
		g.offsets = append(g.offsets, k.next)
		for n, piece := range g.segments[i] {
			position := k.join(piece)
			if n == 0 && batch.Producer >= 0 {
				k.list(batch, position)
			}
		}
	}
}

// join returns the position of the piece's first record in the part's last segment.
func (k *producedPacker) join(piece *segment.Builder) (position int) {
	k.next += int64(piece.Len())
	if k.only {
		k.part.builders = append(k.part.builders, piece)
		return 0
	}

	if k.open == nil || !k.open.Fits(piece.Len(), piece.Size()) {
		k.open = &segment.Builder{}
		k.open.Grow(min(k.records, segment.MaxRecords), min(k.bytes, segment.MaxBytes))
		k.part.builders = append(k.part.builders, k.open)
	}
	position = k.open.Len()
	k.open.Join(piece)
	k.records -= piece.Len()
	k.bytes -= piece.Size()
	return position
}

// list notes a batch in the part's last segment.
func (k *producedPacker) list(batch sequence.Batch, position int) {
	producers := &k.part.producers
	for len(producers.batches) < len(k.part.builders) {
		producers.batches = append(producers.batches, nil)
	}

	last := len(producers.batches) - 1
	producers.batches[last] = producers.batches[last].With(pg.ProducerBatch{
		Producer: batch.Producer,
		Epoch:    batch.Epoch,
		Sequence: batch.Sequence,
		Count:    batch.Count,
		Position: int32(position),
	})
}

// storedProduced sets the offsets of the part's batches, and adds them to the producers' state.
func (p *part) storedProduced(a *pg.Appending) {
	for _, g := range p.groups {
		if g.produced == nil {
			continue
		}
		for i := range g.produced.offsets {
			g.produced.offsets[i] += a.Base
		}
	}

	// Without the check's result, the state stays behind. The producer's next append then conflicts and catches up.
	if len(p.producers.batches) == 0 || a.Producers == nil {
		return
	}
	segments, base := a.Producers.Missed, a.Base
	for i, records := range p.builders {
		segments = append(segments, pg.ProducerSegment{Base: base, CreatedAt: a.CreatedAt, Batches: p.producers.of(i)})
		base += int64(records.Len())
	}
	p.producers.state.Add(segments, base, p.producers.checked)
}

// conflicted returns the groups with idempotent batches to their callers, and returns the other groups.
func (p *part) conflicted() []*Batch {
	return slices.DeleteFunc(p.groups, func(g *Batch) bool {
		if g.produced == nil || g.produced.state == nil {
			return false
		}
		g.fail(ErrReroute)
		return true
	})
}

// Announce wakes the peers and counts records that the caller has appended, after EncodeProduce.
func (svc *Service) Announce(key catalog.QueueKey, partition string, records int) {
	svc.sendPushWake(contract.PushWake{Tenant: key.Tenant, Queue: key.Name, Partition: partition})
	svc.CountRecords(Queued, records)
	if q := svc.catalog.Cached(key); q != nil {
		q.Activity.CountPush(records)
	}
}

// AllNew reports whether every batch continues its producer's sequence.
func AllNew(verdicts []sequence.Verdict) bool {
	return !slices.ContainsFunc(verdicts, func(v sequence.Verdict) bool { return v.Outcome != sequence.New })
}
