package commit

import (
	"context"
	"math"
	"slices"
	"time"

	"go.uber.org/zap"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/dedup"
	"waggle/broker/segment"
	"waggle/broker/wireid"
	"waggle/pg"
)

const (
	// A window is read in pages of segments, for some partitions at once: what one statement may bring is bounded.
	firstPage      = 32
	firstPageParts = 64
	nextPage       = 1024
	nextPageParts  = 2
	// fewMissed is how many such records are not worth that round trip.
	fewMissed = 256
)

type lookupKind uint8

const (
	lookHydrate lookupKind = iota // nothing is known of the partition
	lookCatchUp                   // what is known may be far behind
	lookIDs                       // single ids cannot be decided from memory
)

// lookup is what a part must know before it can be built.
type lookup struct {
	part  *part
	kind  lookupKind
	epoch int64
	// below is the offset up to which the queries reach.
	below   int64
	queries []idQuery
}

// idQuery asks for a record's hash between two offsets, or for the place that its transaction id names as a message id.
type idQuery struct {
	group     *Batch
	record    *pushRecord
	low, high int64
	derived   *wireid.Place
}

// needs returns what must be looked up before the part can be built, nil for nothing.
func (p *part) needs(l *lane) *lookup {
	if !p.dedups() || !p.hasIDs() {
		return nil
	}
	w, window := l.windowOf(p.partition), p.queue.Options.DedupWindow()
	if w == nil {
		w = p.startWindow(l)
	}
	switch {
	case w == nil || w.Kept < window:
		for _, g := range p.groups { // what they know was found with another window
			g.forgetLooks()
		}
		return &lookup{part: p, kind: lookHydrate, epoch: l.epoch()}
	case w.Used.IsZero(), time.Since(w.Used) > l.svc.timing.CatchUpAfter && !l.nearHead(p.partition, w.Head):
		return &lookup{part: p, kind: lookCatchUp, epoch: w.Epoch}
	}
	need := &lookup{part: p, kind: lookIDs, below: w.Head}
	w.Kept = window
	before := w.Bytes()
	w.Expire(p.oldest(l) - dedup.ClockSlack.Microseconds())
	l.bytes.Add(int64(w.Bytes() - before))
	for _, g := range p.groups {
		for _, r := range g.records {
			if r.hash == (segment.Hash{}) {
				continue
			}
			low, high := w.Candidates(r.hash, g.probed)
			derived := r.derived != nil && r.derived.Partition == p.partition.ID && !r.derivedAsked
			if low > high && !derived {
				continue
			}
			if _, exact := w.Find(r.hash); exact {
				continue
			}
			if low <= high {
				need.queries = append(need.queries, idQuery{group: g, record: r, low: low, high: high})
			}
			if derived {
				need.queries = append(need.queries, idQuery{group: g, record: r, derived: r.derived})
			}
		}
	}
	if len(need.queries) == 0 {
		return nil
	}
	return need
}

// startWindow gives a short log an empty window, which the flush fills in as it compares. Otherwise it returns nil.
func (p *part) startWindow(l *lane) *dedup.Window {
	extent := p.partition.Extent
	if extent == nil || extent.End-extent.First >= fewMissed {
		return nil
	}
	isCheck := func(g *Batch) bool { return g.check != nil }
	if p.queue.Full() || extent.End > extent.First && slices.ContainsFunc(p.groups, isCheck) {
		return nil // these are answered from the window, without a flush
	}
	if time.Since(extent.ReadAt) > l.svc.timing.CatchUpAfter && !l.nearHead(p.partition, extent.First) {
		return nil
	}

	for _, g := range p.groups {
		g.forgetLooks()
	}
	p.isNewHere = true
	w := &dedup.Window{Head: extent.First, Kept: p.queue.Options.DedupWindow(), Epoch: l.epoch(), Used: time.Now()}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.setWindow(p.partition, w)
	return w
}

// nearHead reports whether recent polls have shown that the partition ends at or shortly after the offset.
func (l *lane) nearHead(p *catalog.Partition, head int64) bool {
	newest := l.svc.dispatcher.NewestOffset(p, l.svc.timing.CatchUpAfter)
	return newest >= max(head-1, 0) && newest < head+fewMissed
}

// needsComparison reports whether an append must be compared with what other brokers wrote since the window was last
// used. Records without IDs skip this for a stale window: the flush might read millions of IDs while it holds the
// partition lock.
func (timing *Timing) needsComparison(w *dedup.Window, hasIDs bool) bool {
	return w != nil && (hasIDs || time.Since(w.Used) <= timing.CatchUpAfter)
}

func (p *part) hasIDs() bool { return slices.ContainsFunc(p.groups, (*Batch).hasIDs) }

func (g *Batch) hasIDs() bool {
	return slices.ContainsFunc(g.records, func(r *pushRecord) bool { return r.hash != segment.Hash{} })
}

// lookUp serves suspended parts, and resumes them. What takes longest comes last.
func (l *lane) lookUp(lookups []*lookup) {
	byKind := map[lookupKind][]*lookup{}
	for _, need := range lookups {
		byKind[need.kind] = append(byKind[need.kind], need)
	}
	far := l.catchUp(byKind[lookCatchUp])
	for _, need := range byKind[lookIDs] {
		l.endLookup(need, nil, l.probe(need))
	}
	cold := byKind[lookHydrate]
	for _, need := range far {
		if !l.catchUpFar(need) {
			cold = append(cold, need)
		}
	}
	if len(cold) > 0 {
		l.hydrate(cold)
	}
}

func (l *lane) endLookup(need *lookup, made *dedup.Window, err error) {
	p := need.part
	if err == nil {
		l.resume(p.partition, p.groups, made)
		return
	}
	l.svc.log.Error("push failed: could not check for duplicates", zap.String("code", "WG0422"), zap.Error(err))
	for _, g := range p.groups {
		g.fail(err)
	}
	l.resume(p.partition, nil, nil)
}

// loading is a window on its way, read from its newest segment downwards.
type loading struct {
	need   *lookup
	began  time.Time // when what is at the head was read
	below  int64
	loader dedup.Loader
}

// take adds a page of up to limit segments. It returns the window once it is complete, and nil before that.
func (at *loading) take(page []pg.Hydrated, limit int) *dedup.Window {
	if len(page) > 0 {
		at.below = page[len(page)-1].Base
	}
	w := at.loader.AddPage(page, limit, at.need.part.queue.Options.DedupWindow())
	if w != nil {
		w.Epoch, w.Used = at.need.epoch, at.began
	}
	return w
}

// hydrate reads the windows of cold partitions, a first page of some in one round trip, then the long ones. Each
// resumes when it is whole.
func (l *lane) hydrate(lookups []*lookup) {
	ctx, cancel := context.WithTimeout(l.svc.pushContext(), l.svc.timing.WindowLoad)
	defer cancel()
	open := make([]*loading, len(lookups))
	for i, need := range lookups {
		open[i] = &loading{need: need, began: time.Now(), below: math.MaxInt64}
	}
	var long []*loading
	read := func(chunk []*loading, limit int) (left []*loading) {
		pages, err := l.readPages(ctx, chunk, limit)
		for i, at := range chunk {
			if err != nil {
				l.endLookup(at.need, nil, err)
			} else if w := at.take(pages[i], limit); w != nil {
				l.endLookup(at.need, w, nil)
			} else {
				left = append(left, at)
			}
		}
		return left
	}
	for chunk := range slices.Chunk(open, firstPageParts) {
		long = append(long, read(chunk, firstPage)...)
	}
	for len(long) > 0 {
		n := min(nextPageParts, len(long))
		long = append(read(long[:n:n], nextPage), long[n:]...)
	}
}

func (l *lane) readPages(ctx context.Context, chunk []*loading, limit int) ([][]pg.Hydrated, error) {
	select {
	case l.svc.hydrating <- struct{}{}:
		defer func() { <-l.svc.hydrating }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	ids, below := make([]int64, len(chunk)), make([]int64, len(chunk))
	byPartition := make(map[int64]int, len(chunk))
	for i, at := range chunk {
		ids[i], below[i] = at.need.part.partition.ID, at.below
		byPartition[ids[i]] = i
	}
	rows, err := l.svc.db.Hydrate(ctx, ids, below, limit)
	if err != nil {
		return nil, err
	}
	pages := make([][]pg.Hydrated, len(chunk))
	for _, row := range rows {
		i := byPartition[row.Partition]
		pages[i] = append(pages[i], row)
	}
	if len(rows) > 0 {
		l.svc.clock.Observe(pg.Reading{Server: rows[0].CreatedAt.Add(rows[0].Age), At: time.Now()})
	}
	return pages, nil
}

// catchUp reads what was appended since windows were last used, and returns those that lack more than a page.
func (l *lane) catchUp(behind []*lookup) (far []*lookup) {
	for chunk := range slices.Chunk(behind, firstPageParts) {
		// Which others may use for cold windows first.
		ctx, cancel := context.WithTimeout(l.svc.pushContext(), l.svc.timing.WindowLoad)
		open := make([]*loading, len(chunk))
		for i, need := range chunk {
			open[i] = &loading{need: need, below: math.MaxInt64}
		}
		pages, err := l.readPages(ctx, open, firstPage)
		cancel()
		for i, need := range chunk {
			if err == nil && !l.follow(need.part, pages[i]) {
				far = append(far, need)
				continue
			}
			l.endLookup(need, nil, err)
		}
	}
	return far
}

// catchUpFar is false when part of what the window lacks is deleted already: then it has to be read anew.
func (l *lane) catchUpFar(need *lookup) bool {
	ctx, cancel := context.WithTimeout(l.svc.pushContext(), l.svc.timing.WindowLoad)
	defer cancel()
	near, err := l.followFar(ctx, need.part)
	if err == nil && !near {
		need.epoch = l.epoch()
		return false
	}
	l.endLookup(need, nil, err)
	return true
}

// follow adds the newest segments, which come newest first, to the part's window. It tells whether they are all that it
// lacked.
func (l *lane) follow(p *part, newest []pg.Hydrated) bool {
	w := stateOf(p.partition).window
	before := w.Bytes()
	defer func() { l.bytes.Add(int64(w.Bytes() - before)) }()
	for _, s := range slices.Backward(newest) {
		if s.Base >= w.Head && !w.Add(dedup.SegmentOf(&s.Segment)) {
			return false
		}
	}
	w.Used = time.Now()
	return true
}

// followFar is for a window that lacks more than a page; false when part of that is deleted already.
func (l *lane) followFar(ctx context.Context, p *part) (near bool, err error) {
	w := stateOf(p.partition).window
	before := w.Bytes()
	defer func() { l.bytes.Add(int64(w.Bytes() - before)) }()
	for {
		page, err := l.svc.db.IDsAfter(ctx, p.partition.ID, w.Head-1, nextPage)
		if err != nil {
			return false, err
		}
		for i := range page {
			if !w.Add(dedup.SegmentOf(&page[i])) {
				return false, nil
			}
		}
		if len(page) < nextPage {
			w.Used = time.Now()
			return true, nil
		}
	}
}

// probe asks the database for single ids and leaves the answers with their groups and records.
func (l *lane) probe(need *lookup) error {
	ctx, cancel := context.WithTimeout(l.svc.pushContext(), l.svc.timing.Database)
	defer cancel()
	l.svc.metrics.idProbes.Add(float64(len(need.queries)))
	type between struct{ low, high int64 }
	ranges := map[between][]idQuery{}
	for _, q := range need.queries {
		if q.derived != nil {
			at, err := l.svc.derivedPlace(ctx, *q.derived)
			if err != nil {
				return err
			}
			q.record.derivedAt, q.record.derivedAsked = at, true
			continue
		}
		ranges[between{q.low, q.high}] = append(ranges[between{q.low, q.high}], q)
	}
	for at, queries := range ranges {
		find := l.findEach
		if len(queries) > fewIDs {
			find = l.findAll
		}
		if err := find(ctx, need.part, at.low, at.high, queries); err != nil {
			return err
		}
	}
	for _, g := range need.part.groups {
		g.looked(stateOf(need.part.partition).window, need.below)
	}
	return nil
}

// fewIDs of one range are looked for by the database, each by itself. For more the range is read once: a producer that
// repeats what it pushed an hour ago has thousands, and each takes a look at up to a million ids.
const fewIDs = 4

func (l *lane) findEach(ctx context.Context, p *part, low, high int64, asked []idQuery) error {
	queries := make([]pg.IDQuery, len(asked))
	for i, q := range asked {
		queries[i] = pg.IDQuery{Partition: p.partition.ID, Low: low, High: high, Hash: q.record.hash[:]}
	}
	found, err := l.svc.db.FindIDs(ctx, queries, p.queue.Options.DedupWindow())
	for _, f := range found {
		asked[f.Query].group.found(asked[f.Query].record,
			dedup.Place{Offset: f.Offset, Micros: f.CreatedAt.UnixMicro()})
	}
	return err
}

func (l *lane) findAll(ctx context.Context, p *part, low, high int64, asked []idQuery) error {
	wanted := make(map[segment.Hash][]idQuery, len(asked))
	for _, q := range asked {
		wanted[q.record.hash] = append(wanted[q.record.hash], q)
	}
	oldest := p.oldest(l)
	for after := low - 1; after < high; {
		page, err := l.svc.db.IDsAfter(ctx, p.partition.ID, after, nextPage)
		if err != nil {
			return err
		}
		for i := range page {
			s := dedup.SegmentOf(&page[i])
			for k := range s.Count() {
				// The newest place counts, and comes last.
				for _, q := range wanted[segment.Hash(s.IDs[k*segment.HashSize:])] {
					if offset := s.Base + int64(k); offset >= low && offset <= high && s.Micros >= oldest {
						q.group.found(q.record, dedup.Place{Offset: offset, Micros: s.Micros})
					}
				}
			}
			after = s.End() - 1
		}
		if len(page) < nextPage {
			break
		}
	}
	return nil
}

// found keeps where a record's transaction id stands.
func (g *Batch) found(r *pushRecord, at dedup.Place) {
	if g.probes == nil {
		g.probes = map[segment.Hash]*dedup.Place{}
	}
	g.probes[r.hash] = &at
}

// looked notes that nothing below the offset need be looked up for the group any more. What the window holds exactly
// may move into a filter before the group is stored, and would not be looked for there.
func (g *Batch) looked(w *dedup.Window, below int64) {
	for _, r := range g.records {
		if at, exact := w.Find(r.hash); exact && r.hash != (segment.Hash{}) {
			g.found(r, at)
		}
	}
	g.probed = below
}
