package delivery

import (
	"container/heap"
	"slices"
	"time"
)

// A lane whose value is at its limit is parked: it leaves the turns of its line, so that no claim passes it again. It
// returns when a lease of its gate ends, when its rate has a token, or when its override or its waiters change.

// laneHeap has the parked lanes of a line that wait for a token, the earliest first. It implements heap.Interface.
type laneHeap []*lane

func (h laneHeap) Len() int           { return len(h) }
func (h laneHeap) Less(i, j int) bool { return h[i].tokenAt.Before(h[j].tokenAt) }

func (h laneHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].inWaiting = i
	h[j].inWaiting = j
}

func (h *laneHeap) Push(item any) {
	l := item.(*lane)
	l.inWaiting = len(*h)
	*h = append(*h, l)
}

func (h *laneHeap) Pop() any {
	last := len(*h) - 1
	l := (*h)[last]
	*h = slices.Delete(*h, last, last+1)
	return l
}

// park takes the wait for a token, which is 0 if the lane waits for the end of a lease.
func (l *lane) park(now time.Time, wait time.Duration) {
	l.leaveLine()
	if wait == 0 {
		return
	}

	l.tokenAt = now.Add(wait)
	heap.Push(&l.line.waiting, l)
	if now.After(l.line.parkedAt) {
		l.line.parkedAt = now
	}
}

// unpark gives a parked lane the last turn.
func (l *lane) unpark() {
	if l.turn == nil {
		l.leaveLine()
		l.turn = l.line.turns.PushBack(l)
	}
}

// leaveLine removes the lane from the turns, or from the lanes that wait for a token.
func (l *lane) leaveLine() {
	if l.turn != nil {
		l.line.turns.Remove(l.turn)
		l.turn = nil
	}
	if !l.tokenAt.IsZero() {
		heap.Remove(&l.line.waiting, l.inWaiting)
		l.tokenAt = time.Time{}
	}
}

// indexLane adds a new lane to those of its task and its gates.
func (s *routing) indexLane(l *lane) {
	rule := s.ruleOf(l.route.Task)
	if rule.isLimited() {
		s.limitedLanes[rule.Name]++
	}

	for i, b := range rule.budgets {
		if b.by == 0 {
			continue
		}

		g := b.gateOf(l.route)
		l.inLanesAt[i] = len(s.lanesAt[g])
		s.lanesAt[g] = append(s.lanesAt[g], l)
		if s.app != nil {
			s.app.expect(g)
		}
	}
}

// unindexLane reverses indexLane.
func (s *routing) unindexLane(l *lane) {
	rule := s.ruleOf(l.route.Task)
	if rule.isLimited() {
		addCount(s.limitedLanes, rule.Name, -1)
	}

	for i, b := range rule.budgets {
		if b.by == 0 {
			continue
		}

		g := b.gateOf(l.route)
		lanes := s.lanesAt[g]
		last := lanes[len(lanes)-1]
		isSame := func(other *budget) bool { return other.Name == b.Name }
		last.inLanesAt[slices.IndexFunc(s.ruleOf(last.route.Task).budgets, isSame)] = l.inLanesAt[i]
		lanes[l.inLanesAt[i]] = last

		s.lanesAt[g] = slices.Delete(lanes, len(lanes)-1, len(lanes))
		if len(lanes) == 1 {
			delete(s.lanesAt, g)
		}
	}
}

// unparkGate follows anything but time that may have opened the gate.
func (s *routing) unparkGate(g gate) {
	for _, l := range s.lanesAt[g] {
		l.unpark()
	}
}

func (s *routing) unparkAll() {
	for g := range s.lanesAt {
		s.unparkGate(g)
	}
}

// unparkDue returns the lanes whose tokens are due, and all if the clock has been set back.
func (line *taskLine) unparkDue(now time.Time) {
	isSetBack := line.parkedAt.Sub(now) > clockSlack
	for len(line.waiting) > 0 && (isSetBack || !line.waiting[0].tokenAt.After(now)) {
		line.waiting[0].unpark()
	}
	if isSetBack {
		line.parkedAt = now
	}
}

// eachOpenLane visits the line's lanes whose gates are open, in the order of their turns, until visit returns false.
// It parks the others that it passes.
func (r *rules) eachOpenLane(line *taskLine, visit func(*lane) bool) {
	line.unparkDue(r.now)
	if line.turns.Len() > 0 && !r.isOpenFor(line.task) {
		return
	}

	for turn := line.turns.Front(); turn != nil; {
		l := turn.Value.(*lane)
		turn = turn.Next()

		isOpen, wait := r.checkGates(l.route, true)
		switch {
		case isOpen && !visit(l):
			return
		case isOpen:
		case r.app == nil || r.addsWaiters():
			l.park(r.now, wait)
		default: // a later claim must see it, so that its task becomes a waiter
			r.noteWait(wait)
		}
	}

	if len(line.waiting) > 0 {
		r.noteWait(max(line.waiting[0].tokenAt.Sub(r.now), minRateWait))
	} else if line.turns.Len() < len(line.lanes) {
		r.noteWait(0)
	}
}

// nextLane returns the first lane whose gate is open, or nil.
func (r *rules) nextLane(line *taskLine) (next *lane) {
	r.eachOpenLane(line, func(l *lane) bool {
		next = l
		return false
	})
	return next
}

// openLanes returns the first lanes whose gates are open: at least one if there is any, and up to limit.
func (r *rules) openLanes(line *taskLine, limit int) (lanes []*lane) {
	r.eachOpenLane(line, func(l *lane) bool {
		lanes = append(lanes, l)
		return len(lanes) < limit
	})
	return lanes
}
