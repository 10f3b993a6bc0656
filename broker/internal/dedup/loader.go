package dedup

import (
	"slices"
	"time"

	"waggle/pg"
)

// Loader builds a Window from a log that is read newest segment first. The zero value is ready to use.
type Loader struct {
	recent []Segment // to be held exactly, newest first
	exact  int       // records in recent
	read   int       // segments seen
	older  []*filter // newest first
}

// AddPage takes the result of a query for up to limit segments. It returns nil until the pages cover the period kept or
// reach the start of the log. It then returns the window, and the Loader must not be used again.
func (l *Loader) AddPage(page []pg.Hydrated, limit int, kept time.Duration) *Window {
	complete := len(page) < limit
	l.read += len(page)
	for _, s := range page {
		complete = complete || s.Age > kept+ClockSlack
		if l.exact < maxExact/2 {
			l.recent, l.exact = append(l.recent, SegmentOf(&s.Segment)), l.exact+s.Count
		} else if hasID(s.IDs) {
			l.older = withRoom(l.older, s.Count)
			l.older[len(l.older)-1].take(SegmentOf(&s.Segment))
		}
	}
	if !complete {
		return nil
	}
	slices.Reverse(l.older)
	w := &Window{Kept: kept, filters: l.older}
	if n := len(l.recent); n > 0 {
		w.Head = l.recent[n-1].Base
	}
	for _, s := range slices.Backward(l.recent) {
		w.Add(s)
	}
	w.Segments = l.read
	return w
}

// SegmentOf returns the part of a stored segment that a Window caches. The IDs are shared, not copied.
func SegmentOf(s *pg.Segment) Segment {
	cached := Segment{Base: s.Base, Micros: s.CreatedAt.UnixMicro(), IDs: s.IDs}
	if len(s.IDs) == 0 {
		cached.Merged = s.Count
	}
	return cached
}
