package commit

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/collect"
	"waggle/internal/lib/fairshare"
	"waggle/internal/storage/objectref"
	"waggle/pg"
)

// uploadOverhead is about the most that encryption and framing add to a record.
const uploadOverhead = 32

// upload is one partition's share of an object. It is only a proposal: the lane makes all its usual checks, and writes
// the references if it has arrived at the same records.
type upload struct {
	// built is the part as it was uploaded. Its bodies are the references.
	built  *part
	object *objectref.Upload
	// isVoid says that the batches must be written inline.
	isVoid atomic.Bool
}

func (svc *Service) newCollector(pushBytes int) *collect.Collector[*Batch] {
	return collect.New(collect.Config[*Batch]{
		MaxBytes: pushBytes / 2, // a slow bucket must leave admission capacity to other queues
		Ready:    func() bool { return svc.uploader.Ready() && !svc.db.Down() },
		Upload:   svc.upload,
		Commit:   svc.commitCollected,
	})
}

func isDirect(q *catalog.Queue) bool {
	return q.Options.Storage == objectref.StorageDirect && q.Format >= objectref.Format
}

// submit sends the batches of one request to their lanes together, so that they share a flush. Those of a direct queue
// may be uploaded first.
func (svc *Service) submit(ctx context.Context, groups ...*Batch) {
	var direct []*Batch
	for _, g := range groups {
		if svc.uploader != nil && isDirect(g.queue) && !g.queue.Full() {
			direct = append(direct, g)
		} else {
			svc.laneOf(g.partition).push(g)
		}
	}

	if len(direct) > 0 && svc.collect(direct) {
		fairshare.Leave(ctx)
	}
}

// collect submits batches of direct queues, and reports whether any of them waits for an upload.
func (svc *Service) collect(groups []*Batch) (waits bool) {
	requestSizes := map[int64]int{}
	for _, g := range groups {
		requestSizes[g.queue.ID] += g.bytes
	}

	for _, g := range groups {
		stream := svc.collector.Stream(collect.Key{Queue: g.queue.ID, History: int64(g.queue.History)})
		g.beforeDone(func() { stream.Done(g.bytes) })
		if stream.Add(g, g.bytes, requestSizes[g.queue.ID]) {
			waits = true
		} else {
			svc.laneOf(g.partition).push(g)
		}
	}
	return waits
}

// beforeDone adds a step to the batch's completion.
func (g *Batch) beforeDone(step func()) {
	done := g.done
	g.done = func() {
		step()
		done()
	}
}

// upload writes batches of one queue to an object. If it fails, they are unchanged for the lane.
func (svc *Service) upload(ctx context.Context, groups []*Batch) {
	ctx, cancel := svc.uploadContext(ctx)
	defer cancel()
	duplicates, err := svc.findDuplicates(ctx, groups)
	if err != nil {
		return
	}

	size := 0
	for _, g := range groups {
		size += g.bytes + g.count()*uploadOverhead
	}
	parts := partsOf(groups)
	q := oldestQueue(parts)
	encode := func() [][]byte { return svc.encodeParts(parts, duplicates) }
	object := svc.uploader.Upload(pg.InHistory(ctx, q.History), q.ID, q.Version, int64(size), encode)
	if object == nil {
		return
	}

	stored := object.Stored
	for _, p := range parts {
		p.bodies, stored = stored[:len(p.builders)], stored[len(p.builders):]
		share := &upload{built: p, object: object}
		for _, g := range p.groups {
			g.upload = share
		}
	}
	afterAll(groups, object.Finish)
}

// oldestQueue returns the lowest version of the queue that a part is encoded for. If that is current, all are.
func oldestQueue(parts []*part) *catalog.Queue {
	byVersion := func(a, b *part) int { return cmp.Compare(a.queue.Version, b.queue.Version) }
	return slices.MinFunc(parts, byVersion).queue
}

// commitCollected gives each lane its share of an object at once, with the batches of a partition next to each other.
func (svc *Service) commitCollected(groups []*Batch) {
	byLane := map[*lane][]*Batch{}
	for _, p := range partsOf(groups) {
		l := svc.laneOf(p.partition)
		byLane[l] = append(byLane[l], p.groups...)
	}
	for l, theirs := range byLane {
		l.add(theirs...)
	}
}

// afterAll calls finish when the last of the batches has its result.
func afterAll(groups []*Batch, finish func()) {
	var done atomic.Int64
	for _, g := range groups {
		g.beforeDone(func() {
			if done.Add(1) == int64(len(groups)) {
				finish()
			}
		})
	}
}

// findDuplicates asks the lanes which records are stored already. It sends copies of the batches, because a lane that
// fails a batch also answers its request.
func (svc *Service) findDuplicates(ctx context.Context, groups []*Batch) (map[*pushRecord]bool, error) {
	var originals, copies []*Batch
	for _, g := range groups {
		if g.queue.Options.DedupWindowSeconds > 0 && g.hasIDs() {
			originals = append(originals, g)
			copies = append(copies, g.onlyIDs())
		}
	}
	if err := svc.checkWindows(ctx, copies); err != nil {
		return nil, err
	}

	duplicates := map[*pushRecord]bool{}
	for i, checked := range copies {
		for k, r := range checked.records {
			if _, found := checked.check.duplicates[r]; found {
				duplicates[originals[i].records[k]] = true
			}
		}
	}
	return duplicates, nil
}

// onlyIDs returns a batch with the same transaction IDs, no payloads, and a result of its own.
func (g *Batch) onlyIDs() *Batch {
	other := &Batch{queue: g.queue, partition: g.partition, requires: g.requires, dedupSince: g.dedupSince}
	records := make([]pushRecord, len(g.records))
	discarded := &PushResult{}
	for i, r := range g.records {
		records[i] = pushRecord{hash: r.hash, derived: r.derived, result: discarded}
		other.records = append(other.records, &records[i])
	}
	return other
}

// encodeParts builds the parts, and returns all their bodies in order. After an error it returns none, and leaves the
// report to the lane.
func (svc *Service) encodeParts(parts []*part, duplicates map[*pushRecord]bool) (bodies [][]byte) {
	for _, p := range parts {
		p.selectRecords(func(_ *Batch, r *pushRecord) ([16]byte, bool) { return [16]byte{}, duplicates[r] })
		p.packAll()
		for _, records := range p.builders {
			body, err := svc.Encode(p.queue, p.partition, records, false)
			if err != nil {
				return nil
			}
			bodies = append(bodies, body)
		}
	}
	return bodies
}

// adoptUpload gives the part its uploaded segments, if they hold exactly the records that it has selected and were made
// for the same options. Otherwise the part will be packed again, which invalidates every upload of its batches.
func (p *part) adoptUpload() bool {
	if u := p.groups[0].upload; u != nil && !u.isVoid.Load() && p.equals(u.built) {
		p.upload = u
		p.builders = u.built.builders
		p.bodies = u.built.bodies
		p.producers.batches = u.built.producers.batches
		return true
	}

	for _, g := range p.groups {
		g.voidUpload()
	}
	return false
}

func (g *Batch) voidUpload() {
	if g.upload != nil {
		g.upload.isVoid.Store(true)
	}
}

func (p *part) equals(other *part) bool {
	samePlace := p.queue.History == other.queue.History && p.partition.ID == other.partition.ID
	sameOptions := p.queue.Version == other.queue.Version && p.queue.Format == other.queue.Format
	return samePlace && sameOptions && slices.Equal(p.groups, other.groups) && slices.Equal(p.records, other.records)
}

// flushSize is about what the batch adds to a flush, in bytes.
func (g *Batch) flushSize() int {
	if g.upload != nil && !g.upload.isVoid.Load() {
		return 0
	}
	return g.bytes
}

// separateUploads lets each partition of a flush carry one whole upload, or only inline batches. It returns the batches
// of the flush, and puts the others back. The caller holds l.mu.
func (l *lane) separateUploads(groups []*Batch) []*Batch {
	if !slices.ContainsFunc(groups, func(g *Batch) bool { return g.upload != nil }) {
		return groups
	}

	var taken, later []*Batch
	uploads := map[int64]*upload{}
	postponed := map[int64]bool{}
	for _, g := range groups {
		id := g.partition.ID
		first, found := uploads[id]
		switch {
		case g.check != nil:
		case !found:
			uploads[id] = g.upload
		case postponed[id] || g.upload != first:
			postponed[id] = true
			later = append(later, g)
			continue
		}
		taken = append(taken, g)
	}
	l.tenants.addFront(later)
	return taken
}
