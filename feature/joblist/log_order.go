package joblist

import (
	"context"
	"slices"

	"waggle/feature/joblist/store"
	"waggle/internal/domain/taskinfo"
)

// The log has no index by queue and time, but times never fall within a partition. segmentOrder therefore lists the
// last segments of each partition, and sorts them. It yields those that no unlisted segment can precede, and then lists
// more of the partitions that are running out. Each time, such a partition gets twice as many.

const (
	// maxListed is about the most segments that one statement lists, unless there are more partitions.
	maxListed = 16_000
	// maxChunk is the most segments that it lists of one partition.
	maxChunk = 4096
)

// partition is one whose segments are being listed.
type partition struct {
	id    int64
	queue *store.Queue
	owner string
	// wanted are the offsets to yield, and unlisted those of them whose segments are still to be listed. Both rise.
	wanted, unlisted []span
	// chunk is how many segments were asked for last, and sorted how many are waiting in segmentOrder.sorted.
	chunk, sorted int
}

// listedSegment is a segment of a partition. Its position is that of its first offset.
type listedSegment struct {
	position
	*store.Segment
	of *partition
	// isLoaded says that its body was asked for, so that one which is still nil is gone.
	isLoaded bool
}

// segmentOrder merges the segments of partitions, newest first.
type segmentOrder struct {
	scan *scan
	// unfinished are the partitions that have unlisted offsets.
	unfinished []*partition
	// sorted are the listed segments that have not been taken.
	sorted []*listedSegment
}

// openOrder finds the partitions that can have matches, and where the cursor is in each.
func (s *scan) openOrder(ctx context.Context) (*segmentOrder, error) {
	byID := map[int64]*partition{}
	var ids []int64
	for _, queue := range s.queues {
		partitions, err := s.wantedPartitions(ctx, queue)
		if err != nil {
			return nil, err
		}
		for _, p := range partitions {
			byID[p.id] = p
			ids = append(ids, p.id)
		}
	}

	ends, err := store.FindEnds(ctx, s.db, ids, s.cursor.time(), s.cursor.partition)
	order := &segmentOrder{scan: s}
	for _, end := range ends {
		p := byID[end.Partition]
		if p.id == s.cursor.partition {
			end.Offset = min(end.Offset, s.cursor.offset)
		}
		p.wanted = below(p.wanted, end.Offset)
		p.unlisted = slices.Clone(p.wanted)
		if len(p.unlisted) > 0 {
			order.unfinished = append(order.unfinished, p)
		}
	}
	return order, err
}

// wantedPartitions leaves out those that are named after another task than the query's.
func (s *scan) wantedPartitions(ctx context.Context, queue *store.Queue) (wanted []*partition, _ error) {
	partitions, err := store.ListPartitions(ctx, s.db, queue)
	if err != nil {
		return nil, err
	}
	open, err := s.openSpans(ctx, queue, partitions)
	if err != nil {
		return nil, err
	}

	for _, p := range partitions {
		owner := taskinfo.OwnerOf(p.Name)
		isOfOtherTask := s.query.Task != "" && owner != "" && owner != s.query.Task
		spans := s.plan.spansOf(p, open[p.ID])
		if !isOfOtherTask && len(spans) > 0 {
			wanted = append(wanted, &partition{id: p.ID, queue: queue, owner: owner, wanted: spans})
		}
	}
	return wanted, nil
}

// below cuts rising spans at an offset, in place.
func below(spans []span, end int64) []span {
	for len(spans) > 0 && spans[len(spans)-1].low >= end {
		spans = spans[:len(spans)-1]
	}
	if last := len(spans) - 1; last >= 0 {
		spans[last].high = min(spans[last].high, end)
	}
	return spans
}

// take returns the next segments, and none only at the end. The last one is the last listed one of its partition, or
// the last of all.
func (o *segmentOrder) take(ctx context.Context) ([]*listedSegment, error) {
	for slices.ContainsFunc(o.unfinished, func(p *partition) bool { return p.sorted == 0 }) {
		if err := o.scan.mayRead(); err != nil {
			return nil, err
		}
		if err := o.listMore(ctx); err != nil {
			return nil, err
		}
	}

	count := 0
	for count < len(o.sorted) {
		p := o.sorted[count].of
		p.sorted--
		count++
		if p.sorted == 0 && len(p.unlisted) > 0 {
			break
		}
	}
	taken := o.sorted[:count]
	o.sorted = o.sorted[count:]
	return taken, nil
}

// listMore lists segments of the partitions that have used at least half of theirs.
func (o *segmentOrder) listMore(ctx context.Context) error {
	var short []*partition
	for _, p := range o.unfinished {
		if p.sorted <= p.chunk/2 {
			short = append(short, p)
		}
	}

	var ranges []store.Range
	var owners []*partition
	for _, p := range short {
		p.chunk = max(min(2*p.chunk, maxChunk, maxListed/len(short)), 2)
		ranges = p.appendRanges(ranges)
		for len(owners) < len(ranges) {
			owners = append(owners, p)
		}
	}
	rows, err := store.ListSegments(ctx, o.scan.db, ranges)
	if err != nil {
		return err
	}

	o.add(rows, ranges, owners)
	o.unfinished = slices.DeleteFunc(o.unfinished, func(p *partition) bool { return len(p.unlisted) == 0 })
	return nil
}

// appendRanges asks for the last unlisted spans, up to about chunk segments. Only the last range can be cut short by
// its limit, because each one before it has fewer offsets than that.
func (p *partition) appendRanges(ranges []store.Range) []store.Range {
	room := int64(p.chunk)
	for i := len(p.unlisted) - 1; i >= 0 && room > 0; i-- {
		next := p.unlisted[i]
		ranges = append(ranges, store.Range{Partition: p.id, Low: next.low, High: next.high, Most: int(room)})
		room -= next.high - next.low
	}
	return ranges
}

// add merges the result of ranges into the sorted segments, and takes what it covers from the unlisted offsets.
func (o *segmentOrder) add(rows []store.Segment, ranges []store.Range, owners []*partition) {
	counts := make([]int, len(ranges))
	listed := make([]listedSegment, len(rows))
	added := make([]*listedSegment, len(rows))
	for i := range rows {
		row := &rows[i]
		p := owners[row.Range]
		counts[row.Range]++
		at := position{at: row.CreatedAt.UnixMicro(), partition: p.id, offset: row.Base}
		listed[i] = listedSegment{position: at, Segment: row, of: p}
		added[i] = &listed[i]
		p.unlisted = below(p.unlisted, row.Base)
	}
	for i, r := range ranges {
		if counts[i] < r.Most {
			owners[i].unlisted = below(owners[i].unlisted, r.Low)
		}
	}

	// A segment that holds several spans is found by each. The time of one without a body may be out of order.
	added = slices.DeleteFunc(added, func(segment *listedSegment) bool { return segment.Bytes == 0 })
	slices.SortFunc(added, func(a, b *listedSegment) int { return b.compare(&a.position) })
	added = slices.CompactFunc(added, func(a, b *listedSegment) bool { return a.position == b.position })
	for _, segment := range added {
		segment.of.sorted++
	}
	o.sorted = merge(o.sorted, added)
}

// merge joins two lists that are sorted newest first.
func merge(a, b []*listedSegment) []*listedSegment {
	merged := make([]*listedSegment, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		if a[0].compare(&b[0].position) < 0 {
			a, b = b, a
		}
		merged = append(merged, a[0])
		a = a[1:]
	}
	merged = append(merged, a...)
	return append(merged, b...)
}
