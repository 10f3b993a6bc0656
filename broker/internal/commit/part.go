package commit

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/dedup"
	"waggle/broker/internal/delivery"
	"waggle/broker/segment"
	"waggle/broker/wireid"
	"waggle/pg"
)

// part is everything that a flight appends to one partition.
type part struct {
	queue     *catalog.Queue
	partition *catalog.Partition
	groups    []*Batch
	builders  []*segment.Builder
	bodies    [][]byte // of the builders, if they are encrypted or uploaded
	// upload is set if the bodies are references.
	upload *upload
	// records are those that are appended; tied ones share the fate of one of them; stored already are the duplicates.
	records    []*pushRecord
	tied       []*pushRecord
	duplicates []duplicate
	// gone says that the partition's row is not there any more.
	gone bool
	// isNewHere says that the window has just been started, and so may lack records.
	isNewHere bool
	// keptSealed makes a bundle encrypt the part although its queue does not require that.
	keptSealed bool
	producers  partProducers
	// claimed are the groups that have claimed the partition up to its end in the same flush.
	claimed []int64

	// known is the head up to which the ids were compared, -1 without a comparison. epoch is that of the window, for a
	// bundle: it stands outside the lane.
	known, epoch int64
}

// duplicate is a record that stands in the log already, and its id there.
type duplicate struct {
	record *pushRecord
	id     [16]byte
}

func (p *part) add(g *Batch) {
	if p.queue == nil || g.queue.Version > p.queue.Version {
		p.queue = g.queue
	}
	p.groups = append(p.groups, g)
}

func (p *part) dedups() bool { return p.queue.Options.DedupWindowSeconds > 0 }

// oldest is the created time from which on a record counts as a duplicate.
func (p *part) oldest(l *lane) int64 {
	return l.svc.clock.Micros() - p.queue.Options.DedupWindow().Microseconds()
}

// build fills the part's segments with the records that are not known to be duplicates; false when none is left. Nobody
// is answered yet: what is remembered of the queue may be older than its last configuration or deletion.
func (p *part) build(l *lane) bool {
	w, oldest := l.windowOf(p.partition), p.oldest(l)
	if !p.dedups() {
		w = nil
	}
	if p.known = -1; l.svc.timing.needsComparison(w, p.hasIDs()) {
		p.known = w.Head
	}

	p.selectRecords(func(g *Batch, r *pushRecord) (id [16]byte, found bool) {
		if w == nil {
			return id, false
		}
		return p.stands(l, w, g, r, oldest)
	})
	if !p.adoptUpload() {
		p.packAll()
	}
	return len(p.builders) > 0
}

// selectRecords decides which records are appended. findStored returns the message ID of a record's stored original.
func (p *part) selectRecords(findStored func(*Batch, *pushRecord) (id [16]byte, found bool)) {
	p.builders, p.records, p.tied, p.duplicates = nil, nil, nil, nil
	var leaders map[segment.Hash]*pushRecord
	if p.dedups() && len(p.groups) > 1 {
		leaders = map[segment.Hash]*pushRecord{}
	}
	for _, g := range p.groups {
		if g.produced != nil {
			continue
		}
		before := len(p.records)
		for _, r := range g.records {
			r.leader = nil
			if r.hash != (segment.Hash{}) {
				if id, found := findStored(g, r); found {
					p.duplicates = append(p.duplicates, duplicate{r, id})
					continue
				}
			}
			if leaders != nil && r.hash != (segment.Hash{}) {
				if r.leader = leaders[r.hash]; r.leader != nil {
					p.tied = append(p.tied, r)
					continue
				}
				leaders[r.hash] = r
			}
			p.records = append(p.records, r)
		}
		if g.kept = len(p.records) - before; g.kept < len(g.records) {
			g.ahead = nil // it holds a record that is not appended
		}
	}
}

// packAll fills segments with the selected records, and with those from Produce.
func (p *part) packAll() {
	bytes := 0
	for _, g := range p.groups {
		if g.produced == nil {
			bytes += g.bytes
		}
	}
	if len(p.records) > 0 {
		p.pack(bytes)
	}
	p.packProduced()
}

// pack fills segments with the records, which take about so many bytes.
func (p *part) pack(bytes int) {
	if len(p.groups) == 1 && p.groups[0].ahead != nil {
		p.builders = []*segment.Builder{p.groups[0].ahead}
		return
	}
	b := &segment.Builder{}
	b.Grow(min(len(p.records), segment.MaxRecords), min(bytes, segment.MaxBytes))
	room := func(records, size int) {
		if !b.Fits(records, size) {
			p.builders = append(p.builders, b)
			b = &segment.Builder{}
		}
	}
	rest := p.records
	for _, g := range p.groups {
		if g.ahead != nil {
			room(g.ahead.Len(), g.ahead.Size())
			b.Join(g.ahead)
		} else {
			for _, r := range rest[:g.kept] {
				room(1, len(r.encoded))
				b.AppendEncoded(r.encoded, r.hash)
			}
		}
		rest = rest[g.kept:]
	}
	p.builders = append(p.builders, b)
}

// body is the stored form of the i-th segment.
func (p *part) body(i int) []byte {
	if p.upload != nil || p.queue.Options.EncryptionEnabled {
		return p.bodies[i]
	}
	return stateOf(p.partition).packer.Body(p.builders[i], p.queue.Format)
}

// stands tells whether the record is stored already, and its id: only from commits that are known. A recorded
// transaction id comes before the message id of a record without one.
func (p *part) stands(l *lane, w *dedup.Window, g *Batch, r *pushRecord, oldest int64) (id [16]byte, found bool) {
	at, exact := w.Find(r.hash)
	switch {
	case exact:
	case g.probes[r.hash] != nil:
		at = *g.probes[r.hash]
	case r.derivedAt != nil:
		at = *r.derivedAt
	default:
		return id, false
	}
	if at.Micros < max(oldest, g.dedupSince) {
		return id, false
	}
	if l.svc.clock.Outlived(p.partition.ID, p.queue.Options.DedupWindow(), at, max(w.Head, at.Offset+1)) {
		return id, false
	}
	// A place that has no id gets the zero id, as the contract has it for an original that cannot be read back.
	id, _ = wireid.Message(time.UnixMicro(at.Micros), at.Offset, p.partition.ID)
	return id, true
}

// stored answers the part's groups.
func (p *part) stored(l *lane, a *pg.Appending, history pg.History) {
	stateOf(p.partition).skips = 0
	p.storedProduced(a)
	l.svc.metrics.stored(p)
	p.publish(l.svc, a, history)
	p.done()
}

// publish fills in the results of what was appended in the given history, keeps its segments for pops, and tells who
// waits.
func (p *part) publish(svc *Service, a *pg.Appending, history pg.History) {
	base := a.Base
	for _, s := range p.builders {
		svc.tail.Add(p.queue.ID, p.partition.ID, base, a.CreatedAt, s.Segment(), s.IDs(), history)
		base += int64(s.Len())
	}
	if p.dedups() {
		// This starts the deduplication window of records that have inherited an append time in the future.
		last := dedup.Place{Offset: base - 1, Micros: a.CreatedAt.UnixMicro()}
		svc.clock.Outlived(p.partition.ID, p.queue.Options.DedupWindow(), last, base)
	}
	p.fillResults(svc, a)
	wake := contract.PushWake{Tenant: p.queue.Tenant, Queue: p.queue.Name, Partition: p.partition.Name}
	wake.Trace = p.tracePushes(svc.spans, a.Base)
	if svc.wakePushed != nil {
		wake.Message = p.announce(a)
	}
	wake.Claimed = svc.dispatcher.Appended(p.queue, p.partition, a.Base, base-1, p.claimed)
	svc.sendPushWake(wake)
}

// announce returns the zero value unless the part has one message, whose body is in the database.
func (p *part) announce(a *pg.Appending) delivery.Announcement {
	if len(p.builders) != 1 || p.count() != 1 || p.upload != nil {
		return delivery.Announcement{}
	}

	message, err := contract.MessageAt(p.builders[0].Segment(), 0, a.CreatedAt, a.Base, p.partition.ID)
	if err != nil {
		return delivery.Announcement{}
	}
	return delivery.Announce(delivery.Content(message), a.Base)
}

// done answers the part's duplicates, and with them its groups.
func (p *part) done() {
	for _, d := range p.duplicates {
		d.record.duplicate(d.id)
	}
	for _, g := range p.groups {
		g.done()
	}
}

// confirm answers parts that hold nothing but duplicates, and were taken aside: there is no append that would notice a
// queue that was deleted or configured elsewhere meanwhile, nor a failover that lost them.
func (l *lane) confirm(parts []*part) {
	ctx, cancel := context.WithTimeout(l.svc.pushContext(), l.svc.timing.Database)
	defer cancel()
	ids := make([]int64, len(parts))
	for i, p := range parts {
		ids[i] = p.queue.ID
	}
	versions, err := l.svc.catalog.StoredVersions(pg.InHistory(ctx, parts[0].queue.History), ids)
	if errors.Is(err, pg.ErrHistoryChanged) {
		versions, err = nil, nil // as if the queues were gone
	}
	if err != nil {
		l.svc.log.Error("push failed: could not check the queue of its duplicates",
			zap.String("code", "WG0412"), zap.Error(err))
	}
	var moved []*part
	for _, p := range parts {
		version, there := versions[p.queue.ID]
		switch {
		case err != nil:
			for _, g := range p.groups {
				g.fail(err)
			}
		case version != p.queue.Version:
			p.gone = !there
			moved = append(moved, p)
			continue
		case l.windowOf(p.partition) == nil:
			l.resume(p.partition, p.groups, nil)
			continue
		default:
			p.done()
		}
		l.resume(p.partition, nil, nil)
	}
	l.resolveAgain(moved)
}

func (p *part) skippedTooOften(timing *Timing) bool {
	at := stateOf(p.partition)
	if at.skips == 0 {
		at.skipped = time.Now()
	}
	at.skips++
	return at.skips >= maxSkips || time.Since(at.skipped) > timing.MaxSkip
}

// derivedPlace checks that a record stands where a message id points and that it has no id of its own; nil otherwise.
func (svc *Service) derivedPlace(ctx context.Context, at wireid.Place) (*dedup.Place, error) {
	found, err := svc.db.IDsBetween(ctx, []int64{at.Partition}, []int64{at.Offset - 1}, []int64{at.Offset})
	if err != nil {
		return nil, err
	}
	for _, s := range found[0] {
		if at.Offset < s.Base || at.Offset >= s.Base+int64(s.Count) || s.CreatedAt.UnixMilli() != at.Millis {
			continue
		}
		i := int(at.Offset-s.Base) * segment.HashSize
		if i < len(s.IDs) && segment.Hash(s.IDs[i:i+segment.HashSize]) == (segment.Hash{}) {
			return &dedup.Place{Offset: at.Offset, Micros: s.CreatedAt.UnixMicro()}, nil
		}
	}
	return nil, nil
}

// resolveAgain serves parts whose queue or partition changed under them: it reads them again and lets the groups try.
func (l *lane) resolveAgain(parts []*part) {
	ctx, cancel := context.WithTimeout(l.svc.pushContext(), l.svc.timing.Database)
	defer cancel()
	for _, p := range parts {
		if p.gone {
			l.svc.catalog.EvictPartition(p.partition)
		}
		l.svc.catalog.Evict(p.queue)
		groups := append([]*Batch(nil), p.groups...)
		l.mu.Lock()
		groups = append(groups, stateOf(p.partition).waiting...)
		stateOf(p.partition).waiting = nil
		if p.gone {
			l.setWindow(p.partition, nil)
		}
		l.mu.Unlock()
		for _, g := range groups {
			l.svc.placeAgain(ctx, g, p.partition.Name)
		}
		l.resume(p.partition, nil, nil)
	}
}

// forgetLooks makes the group's records be looked up anew.
func (g *Batch) forgetLooks() {
	g.probes, g.probed = nil, 0
	for _, r := range g.records {
		r.derivedAt, r.derivedAsked = nil, false
	}
}

// MaxAttempts bounds how often a push starts again because its queue was deleted or configured meanwhile.
const MaxAttempts = 50

// placeAllAgain places many groups with few statements: it lets the catalog learn all their queues and partitions
// first. An error there comes back when the group that it concerns is placed, and is answered then.
func (svc *Service) placeAllAgain(ctx context.Context, groups []*Batch) {
	byTenant := map[uuid.UUID][]*Batch{}
	for _, g := range groups {
		if g.createsQueue() {
			byTenant[g.queue.Tenant] = append(byTenant[g.queue.Tenant], g)
		}
	}
	for tenant, theirs := range byTenant {
		keys := make([]catalog.QueueKey, len(theirs))
		for i, g := range theirs {
			keys[i] = g.queue.QueueKey
		}
		ctx := pg.OneHistory(ctx)
		queues, err := svc.catalog.Ensure(ctx, keys)
		if err != nil {
			continue
		}
		names := map[catalog.PartitionKey]struct{}{}
		for _, g := range theirs {
			if q := queues[g.queue.QueueKey]; q != nil {
				names[catalog.PartitionKey{QueueID: q.ID, Name: g.partition.Name}] = struct{}{}
			}
		}
		_, _ = svc.catalog.EnsurePartitions(ctx, tenant, slices.Collect(maps.Keys(names)))
	}
	for _, g := range groups {
		svc.placeAgain(ctx, g, g.partition.Name)
	}
}

// createsQueue reports whether the group's queue is created again if it has been deleted.
func (g *Batch) createsQueue() bool { return g.produced == nil && g.requires.version == 0 }

// placeAgain finds or makes the group's queue and partition once more and sends it there.
func (svc *Service) placeAgain(ctx context.Context, g *Batch, name string) {
	if !g.createsQueue() {
		g.fail(ErrReroute)
		return
	}
	g.voidUpload()
	g.forgetLooks()
	if g.placed++; g.placed > MaxAttempts {
		svc.log.Error("push failed: its queue keeps changing",
			zap.String("code", "WG0413"), zap.String("queue", g.queue.Name))
		g.fail(contract.ErrContention)
		return
	}
	err := svc.db.Reloading(ctx, func(ctx context.Context) error {
		queues, err := svc.catalog.Ensure(ctx, []catalog.QueueKey{g.queue.QueueKey})
		if err != nil || queues[g.queue.QueueKey] == nil {
			return err
		}

		g.queue = queues[g.queue.QueueKey]
		partitions, err := svc.catalog.EnsurePartitions(ctx, g.queue.Tenant,
			[]catalog.PartitionKey{{QueueID: g.queue.ID, Name: name}})
		g.partition = partitions[catalog.PartitionKey{QueueID: g.queue.ID, Name: name}]
		return err
	})
	switch {
	case err != nil:
		svc.log.Error("push failed: could not reload its queue", zap.String("code", "WG0414"), zap.Error(err))
		g.fail(err)
	case g.partition == nil:
		svc.catalog.Evict(g.queue)
		svc.placeAgain(ctx, g, name)
	case svc.codec.LacksKey(g.queue):
		g.fail(ErrNoKey)
	default:
		svc.laneOf(g.partition).push(g)
	}
}

// seal fills the part's bodies, which are encrypted; false when that cannot be: its groups have failed then. Whatever a
// broker remembers of a queue's options, the flush stores a part only if they are those that decided here.
func (p *part) seal(l *lane) bool {
	p.bodies = p.bodies[:0]
	for _, b := range p.builders {
		body, err := stateOf(p.partition).packer.Sealed(b, l.svc.keys.Segment(p.queue.ID, p.partition.ID))
		if err != nil {
			cause := ErrNoKey
			if !l.svc.codec.LacksKey(p.queue) {
				cause = contract.CauseOf(err)
				l.svc.log.Error("push failed: could not encrypt its messages",
					zap.String("code", "WG0035"), zap.String("queue", p.queue.Name), zap.Error(err))
			}
			for _, g := range p.groups {
				g.fail(cause)
			}
			return false
		}
		p.bodies = append(p.bodies, body)
	}
	return true
}

func (svc *Service) sendPushWake(wake contract.PushWake) {
	switch {
	case svc.wakePushed != nil:
		svc.wakePushed(wake)
	case wake.Trace != nil && svc.wakeTraced != nil:
		svc.wakeTraced(wake.Tenant, wake.Queue, wake.Partition, *wake.Trace)
	default:
		svc.hints.Wake(wake.Tenant, wake.Queue, wake.Partition)
	}
}

// fillResults gives the appended records their message IDs.
func (p *part) fillResults(svc *Service, a *pg.Appending) {
	offset := a.Base
	for _, r := range p.records {
		id, err := wireid.Message(a.CreatedAt, offset, p.partition.ID)
		if err != nil {
			svc.log.Error("stored a message whose offset or partition is too large for a message ID",
				zap.String("code", "WG0411"), zap.Error(err))
		}
		r.queued(id)
		offset++
	}
	for _, r := range p.tied {
		r.duplicate(r.leader.result.MessageID)
	}
}
