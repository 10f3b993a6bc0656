package delivery

import (
	"container/list"
	"slices"
	"time"

	"waggle/internal/domain/taskinfo"
)

// A message that waits for nothing but a claim is ready. The ready messages of one partition and class are in a line
// for each task, and within that in a lane for each route. A claim therefore passes any number of held messages in one
// step. A group that is not routed has one line with one lane.

// taskLine has the ready messages of one task. It is never empty.
type taskLine struct {
	task  string
	lanes map[route]*lane
	// turns lists the lanes that are not parked, in the order of their turns.
	turns list.List
	// waiting has the parked lanes that wait for a token, and parkedAt is when the last was added.
	waiting  laneHeap
	parkedAt time.Time
}

// lane has the ready messages of one reduced route. It is never empty.
type lane struct {
	messageHeap
	route route
	line  *taskLine
	// inLanesAt has its index in the list of each gate with a value, in the order of the task's budgets.
	inLanesAt [taskinfo.MaxLimits]int
	// turn is nil while the lane is parked.
	turn *list.Element
	// tokenAt is zero unless the lane is at the index inWaiting of its line's waiting ones.
	tokenAt   time.Time
	inWaiting int
}

// makeReady adds a message that is in no heap to its lane.
func (s *state) makeReady(m *message) {
	p, class := m.partition, m.class()
	reduced, _ := s.reduce(m.route)
	if p.turn[class] == nil {
		p.turn[class] = s.ready[class].PushBack(p)
	}
	if s.routed {
		s.readied[p.id] = struct{}{}
	}
	if class == woken {
		s.lastTurn = max(s.lastTurn, m.stamp)
	}

	line := p.lines[class][reduced.Task]
	if line == nil {
		line = &taskLine{task: reduced.Task, lanes: map[route]*lane{}}
		if p.lines[class] == nil {
			p.lines[class] = map[string]*taskLine{}
		}
		p.lines[class][reduced.Task] = line
	}

	m.lane = line.lanes[reduced]
	if m.lane == nil {
		m.lane = s.addLane(line, reduced, class)
	}
	m.lane.add(m)
}

func (s *state) addLane(line *taskLine, reduced route, class class) *lane {
	l := &lane{route: reduced, line: line}
	l.before = class.order()
	l.turn = line.turns.PushBack(l)
	line.lanes[reduced] = l
	s.indexLane(l)
	return l
}

// leaveLane follows the removal of a message from its lane's heap.
func (s *state) leaveLane(m *message) {
	l := m.lane
	m.lane = nil
	if l.Len() > 0 {
		return
	}

	line := l.line
	l.leaveLine()
	delete(line.lanes, l.route)
	s.unindexLane(l)
	if len(line.lanes) > 0 {
		return
	}

	p, class := m.partition, m.class()
	delete(p.lines[class], line.task)
	if len(p.lines[class]) == 0 {
		s.ready[class].Remove(p.turn[class])
		p.turn[class] = nil
	}
}

// linesFor returns the partition's lines from which the claim can take a message.
func (r *rules) linesFor(claim *Claim, p *partition, class class) (lines []*taskLine) {
	for task, line := range p.lines[class] {
		if r.offers(claim, task) && r.nextLane(line) != nil {
			lines = append(lines, line)
		}
	}
	return lines
}

// firstLane returns the lane whose turn it is: of each line's next lane, the one with the oldest message.
func (r *rules) firstLane(lines []*taskLine) (first *lane) {
	for _, line := range lines {
		l := r.nextLane(line)
		if l != nil && (first == nil || l.before(l.first(), first.first())) {
			first = l
		}
	}
	return first
}

// leadingIn returns about the first limit messages that a claim would take from the lines.
func (r *rules) leadingIn(lines []*taskLine, limit int) (messages []*message) {
	var before func(a, b *message) bool
	for _, line := range lines {
		lanes := r.openLanes(line, limit)
		for _, l := range lanes {
			// The top of a heap is close to its sorted order.
			share := min((limit+len(lanes)-1)/len(lanes), l.Len())
			messages = append(messages, l.items[:share]...)
			before = l.before
		}
	}

	if len(lines) > 1 {
		slices.SortFunc(messages, compareBy(before))
	}
	return messages[:min(len(messages), limit)]
}

// hasReadyIn reports whether the claim can take an open message of one partition and class. A nil claim stands for any.
func (r *rules) hasReadyIn(claim *Claim, partitionID int64, class class) bool {
	p := r.partitions[partitionID]
	if p == nil || p.turn[class] == nil {
		return false
	}
	if !r.routed {
		return true
	}

	for task, line := range p.lines[class] {
		if r.offers(claim, task) && r.nextLane(line) != nil {
			return true
		}
	}
	return false
}

// readyPartitions returns up to limit partitions for which hasReadyIn is true. One may be listed twice.
func (r *rules) readyPartitions(claim *Claim, limit int) (ids []int64) {
	for class := range classes {
		for turn := r.ready[class].Front(); turn != nil && len(ids) < limit; turn = turn.Next() {
			if id := turn.Value.(*partition).id; r.hasReadyIn(claim, id, class) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

// hasReady reports whether the claim can take an open message.
func (r *rules) hasReady(claim *Claim) bool { return len(r.readyPartitions(claim, 1)) > 0 }
