package dedup

import (
	"time"

	"waggle/broker/segment"
)

// Window caches the transaction IDs of one partition. It is not safe for concurrent use.
type Window struct {
	// Head is the offset that the next record will get, as far as is known.
	Head int64
	// Kept is the period that the window covers.
	Kept    time.Duration
	recent  recent
	filters []*filter // oldest first
	// Segments is how many were read or written since the window was made, those without ids too.
	Segments int
	// Epoch and Used are maintained by the caller, to detect a failover and to choose windows for eviction.
	Epoch int64
	Used  time.Time // zero when something is known to be missing at the head
}

// Place is the offset of a record and its creation time in Unix microseconds.
type Place struct {
	Offset int64
	Micros int64
}

const (
	// maxExact entries of a partition are held exactly; then the older half moves into filters.
	maxExact    = 8 << 10
	windowCost  = 256
	filterBits  = 32
	filterProbe = 8
	blockWords  = 8
	minFilter   = 16 << 10
	maxFilter   = 1 << 20
	// ClockSlack is the extra time for which entries are kept, to allow for clock skew.
	ClockSlack = 5 * time.Second
)

// Bytes estimates the memory in use.
func (w *Window) Bytes() int {
	n := windowCost + w.recent.bytes()
	for _, f := range w.filters {
		n += len(f.bits) * 8
	}
	return n
}

// Add appends a segment. It returns false and changes nothing if the segment does not start at Head.
func (w *Window) Add(s Segment) bool {
	if s.Base != w.Head {
		return false
	}
	w.Head = s.End()
	w.Segments++
	if !hasID(s.IDs) {
		return true // ids that follow from their place need no entry
	}
	w.recent.add(s)
	if w.recent.entries > maxExact {
		w.Condense(maxExact / 2)
	}
	return true
}

func hasID(ids []byte) bool {
	for i := 0; i < len(ids); i += segment.HashSize {
		if segment.Hash(ids[i:]) != (segment.Hash{}) {
			return true
		}
	}
	return false
}

// Condense moves the oldest segments into Bloom filters until at most keep records, or one segment, are held exactly.
func (w *Window) Condense(keep int) {
	for w.recent.entries > keep && len(w.recent.segments) > 1 {
		old := w.recent.drop()
		w.filters = withRoom(w.filters, old.Count())
		w.filters[len(w.filters)-1].take(old)
	}
}

// withRoom returns the filters with room for so many more ids in the last one.
func withRoom(filters []*filter, count int) []*filter {
	size := minFilter
	if n := len(filters); n > 0 {
		last := filters[n-1]
		if last.count+count <= last.capacity {
			return filters
		}
		size = min(2*last.capacity, maxFilter)
	}
	return append(filters, newFilter(max(size, count)))
}

// Expire evicts entries created before the given Unix microsecond. They count as absent from then on.
func (w *Window) Expire(before int64) {
	for len(w.filters) > 0 && w.filters[0].newest < before {
		w.filters = w.filters[1:]
	}
	if len(w.filters) > 0 {
		return
	}
	for len(w.recent.segments) > 0 && w.recent.segments[0].Micros < before {
		w.recent.drop()
	}
}

// Find returns the newest place of a hash among the records that are held exactly.
func (w *Window) Find(h segment.Hash) (at Place, found bool) { return w.recent.find(h) }

// Candidates returns the offset range in which the Bloom filters may contain the hash, or low > high if there is none.
// Filters that end before the offset since are ignored.
func (w *Window) Candidates(h segment.Hash, since int64) (low, high int64) {
	low, high = 0, -1
	for _, f := range w.filters {
		if f.high < since || !f.has(h) {
			continue
		}
		if high < low {
			low = f.low
		}
		high = f.high
	}
	return low, high
}
