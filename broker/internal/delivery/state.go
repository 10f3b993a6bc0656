package delivery

import (
	"container/list"

	"github.com/google/uuid"
)

// state is the open messages of one group, indexed for the delivery rules. It is not safe for concurrent use.
type state struct {
	// keyed says that keys are delivered in order.
	keyed bool
	// splitsKeys is Policy.SplitsKeys.
	splitsKeys bool

	partitions map[int64]*partition
	leases     map[uuid.UUID]map[*message]struct{}
	// timers holds the messages that are leased or delayed.
	timers messageHeap
	// ready lists, by class, the partitions with ready messages, in the order of their turns.
	ready [classes]list.List

	open           int
	leased         int
	leasedSuspects int
	// replays counts the open messages that are replayed dead letters or woken jobs, and leasedReplays the leased ones.
	replays, leasedReplays int
	// claims counts the claims served, so that repeated messages go first in every other one.
	claims int
	// unreadIsOwed says that open messages have filled a claim, so the next begins with other partitions.
	unreadIsOwed bool

	routing
	wokenTurns

	rows   map[int64]*row
	lastID int64
	edits  edits
}

// partition is the open messages of one partition.
type partition struct {
	id       int64
	byOffset map[int64]*message
	chains   map[uint64]*keyChain
	// messages and leased leave out replayed messages, which have no part in the cursor.
	messages list.List
	leased   int
	// inFlight counts all leased messages.
	inFlight int
	// shares counts its turns in fair claims, so that repeated messages go first in every other one.
	shares int
	// wokenAreOwed says that its woken jobs go first in the next of those turns.
	wokenAreOwed bool

	// lines has the ready messages by class and task.
	lines [classes]map[string]*taskLine
	turn  [classes]*list.Element
}

func newState(keyed bool) *state {
	return &state{
		keyed:      keyed,
		partitions: map[int64]*partition{},
		leases:     map[uuid.UUID]map[*message]struct{}{},
		timers:     messageHeap{before: byDue},
		rows:       map[int64]*row{},
	}
}

// find returns nil if the message is not open.
func (s *state) find(partitionID, offset int64) *message {
	p := s.partitions[partitionID]
	if p == nil {
		return nil
	}
	return p.byOffset[offset]
}

// keyIsBusy reports whether a message that is read now must wait behind its key.
func (s *state) keyIsBusy(partitionID int64, key uint64) bool {
	p := s.partitions[partitionID]
	return p != nil && p.chains[key] != nil
}

// nextDue returns when the next lease or retry delay ends, or 0.
func (s *state) nextDue() int64 {
	m := s.timers.first()
	if m == nil {
		return 0
	}
	return m.due
}

func (s *state) partition(id int64) *partition {
	p := s.partitions[id]
	if p != nil {
		return p
	}

	p = &partition{id: id, byOffset: map[int64]*message{}}
	if s.keyed {
		p.chains = map[uint64]*keyChain{}
	}
	s.partitions[id] = p
	return p
}

// add opens a message.
func (s *state) add(partitionID, offset int64, key, id uint64, initial status) *message {
	p := s.partition(partitionID)
	m := &message{partition: p, offset: offset, key: key, id: id}
	m.replayed = initial.replayed
	s.enlist(m)
	p.byOffset[offset] = m
	s.open++

	if s.keyed && key != 0 {
		m.chain = p.chains[key]
		if m.chain == nil {
			m.chain = &keyChain{}
			p.chains[key] = m.chain
		}
		m.inChain = insertInOrder(&m.chain.messages, m)

		// The message may have displaced the first of its key.
		if next := messageOf(m.inChain.Next()); next != nil {
			s.place(next)
		}
	}

	s.setStatus(m, initial)
	return m
}

// remove closes a message.
func (s *state) remove(m *message) {
	s.countLease(m, -1)
	s.unplace(m)
	m.settled = true

	p := m.partition
	s.delist(m)
	delete(p.byOffset, m.offset)
	s.open--

	if m.chain == nil {
		return
	}
	m.chain.messages.Remove(m.inChain)
	if first := m.chain.first(); first != nil {
		s.place(first)
	} else {
		delete(p.chains, m.key)
	}
}

// enlist counts a message among the replays, or lists it among its partition's messages from the log.
func (s *state) enlist(m *message) {
	if m.replayed {
		s.replays++
		return
	}
	m.inPartition = insertInOrder(&m.partition.messages, m)
}

func (s *state) delist(m *message) {
	if m.replayed {
		s.replays--
		return
	}
	m.partition.messages.Remove(m.inPartition)
	m.inPartition = nil
}

func (s *state) setStatus(m *message, next status) {
	s.countLease(m, -1)
	s.unplace(m)

	if m.replayed != next.replayed {
		s.delist(m)
		m.replayed = next.replayed
		s.enlist(m)
	}
	m.status = next
	m.delayed = !next.leased && next.due != 0

	s.countLease(m, +1)
	s.place(m)
	if m.chain != nil && m.chain.first() != m {
		s.place(m.chain.first())
	}
}

// countLease adds a leased message to the lease indexes, or removes it from them.
func (s *state) countLease(m *message, sign int) {
	if !m.leased {
		return
	}

	s.leased += sign
	s.countAtGates(m, sign)
	m.partition.inFlight += sign
	if m.replayed {
		s.leasedReplays += sign
	} else {
		m.partition.leased += sign
	}
	if m.chain != nil {
		m.chain.leased += sign
	}
	if m.class() == suspect {
		s.leasedSuspects += sign
		s.suspectEnded = s.suspectEnded || sign < 0
	}

	held := s.leases[m.lease]
	switch {
	case sign > 0 && held == nil:
		s.leases[m.lease] = map[*message]struct{}{m: {}}
	case sign > 0:
		held[m] = struct{}{}
	case len(held) == 1:
		delete(s.leases, m.lease)
	default:
		delete(held, m)
	}
}

// place moves a message to the heap that it belongs in. One that waits behind its key is in none.
func (s *state) place(m *message) {
	isTimed := m.leased || m.delayed
	isReady := !isTimed && (m.chain == nil || m.chain.first() == m && (m.chain.leased == 0 || s.splitsKeys))
	if isTimed && m.heap == &s.timers || isReady && m.lane != nil {
		return
	}

	s.unplace(m)
	switch {
	case isTimed:
		s.timers.add(m)
	case isReady:
		s.makeReady(m)
	}
}

func (s *state) unplace(m *message) {
	if m.heap == nil {
		return
	}
	m.heap.remove(m)
	if m.lane != nil {
		s.leaveLane(m)
	}
}
