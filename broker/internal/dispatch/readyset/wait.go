package readyset

import (
	"container/heap"
	"time"
)

// Wait is one stay of an entry in the state Delayed, Blocked or Stalled.
type Wait struct {
	entry *Entry
	cause error
	// until is zero if the wait has no deadline. Otherwise index is its place in Set.deadlines.
	until time.Time
	index int
}

// IsOver reports whether the entry has moved on, as after a seek.
func (w *Wait) IsOver() bool { return w.entry.wait != w }

// End makes the entry Ready ahead of the others, unless the wait is over.
func (w *Wait) End() {
	if !w.IsOver() {
		w.entry.offerFirst()
	}
}

// Delay withholds the entry until its messages become visible.
func (e *Entry) Delay(until time.Time) { e.waitIn(Delayed, until, nil) }

// Stall withholds the entry because its next message cannot be read. A zero time leaves the end to Wait.End.
func (e *Entry) Stall(until time.Time, cause error) *Wait {
	e.waitIn(Stalled, until, cause)
	return e.wait
}

// StallCause returns why a Stalled entry is withheld.
func (e *Entry) StallCause() error { return e.wait.cause }

// Unblock offers an entry that has waited for a cursor or for new options. It goes first: behind many that need the
// same, a pop would have to try all of those.
func (e *Entry) Unblock() {
	if e.state == Blocked && e.wait == nil {
		e.offerFirst()
	}
}

// UnblockAt replaces Unblock if the cursor or the options could not be had.
func (e *Entry) UnblockAt(retryAt time.Time) {
	if e.state == Blocked && e.wait == nil {
		e.waitIn(Blocked, retryAt, nil)
	}
}

// NextDeadline returns when Advance next has something to do, or the zero time.
func (s *Set) NextDeadline() time.Time {
	if len(s.deadlines) == 0 {
		return time.Time{}
	}
	return s.deadlines[0].until
}

// Advance makes the entries Ready whose deadline has come.
func (s *Set) Advance(now time.Time) {
	for len(s.deadlines) > 0 && !s.deadlines[0].until.After(now) {
		s.deadlines[0].entry.move(Ready)
	}
}

func (e *Entry) waitIn(state State, until time.Time, cause error) {
	e.move(state)
	e.wait = &Wait{entry: e, cause: cause, until: until}
	if !until.IsZero() {
		heap.Push(&e.set.deadlines, e.wait)
	}
}

func (e *Entry) endWait() {
	if e.wait != nil && !e.wait.until.IsZero() {
		heap.Remove(&e.set.deadlines, e.wait.index)
	}
	e.wait = nil
}

// deadlines implements heap.Interface, with the earliest first.
type deadlines []*Wait

func (d deadlines) Len() int { return len(d) }

func (d deadlines) Less(i, j int) bool { return d[i].until.Before(d[j].until) }

func (d deadlines) Swap(i, j int) {
	d[i], d[j] = d[j], d[i]
	d[i].index, d[j].index = i, j
}

func (d *deadlines) Push(value any) {
	w := value.(*Wait)
	w.index = len(*d)
	*d = append(*d, w)
}

func (d *deadlines) Pop() any {
	last := len(*d) - 1
	w := (*d)[last]
	(*d)[last] = nil
	*d = (*d)[:last]
	return w
}
