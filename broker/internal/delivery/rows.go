package delivery

import (
	"cmp"
	"encoding/binary"
	"errors"
	"maps"
	"math/bits"
	"slices"

	"waggle/broker/internal/delivery/store"
	"waggle/internal/domain/jobinfo"
)

const (
	// rowSpan is how many consecutive offsets one row covers.
	rowSpan = jobinfo.RowSpan
	// hashBytes is what a row stores for each member.
	hashBytes = 16
)

var errCorruptRow = errors.New("a row of open_message is corrupt: seek the group to reset its open messages")

// row is a stored row and its messages.
type row struct {
	stored   store.Row
	messages []*message
	edited   bool
}

// edits is what the rules have changed since the state was last written.
type edits struct {
	rows    []*row
	opened  []*message
	cursors map[int64]*store.Cursor
	// settledReplays are rows of waggle.replay to delete.
	settledReplays []store.Place
}

// change is what one transaction writes. It keeps the replaced rows so that it can be undone.
type change struct {
	store.Change
	replaced       []store.Row
	settledReplays []store.Place
}

func (c *change) empty() bool { return len(c.Cursors) == 0 }

// admit opens a message that was read from the log.
func (s *state) admit(record *Record, initial status) *message {
	if !initial.replayed { // a replay is opened without its content
		initial.route = s.routeOf(record)
	}
	m := s.add(record.Partition, record.Offset, record.key, record.id, initial)
	s.edits.opened = append(s.edits.opened, m)
	s.edit(m)
	return m
}

// update changes the status of a message.
func (s *state) update(m *message, next status) {
	s.setStatus(m, next)
	s.edit(m)
}

// settle finishes a message.
func (s *state) settle(m *message) {
	s.remove(m)
	s.edit(m)
	if m.replayed {
		s.edits.settledReplays = append(s.edits.settledReplays, m.place())
	}
}

// markRead records that the group has read the partition up to the offset.
func (s *state) markRead(partitionID, offset int64) { s.cursor(partitionID).LastRead = offset }

func (s *state) edit(m *message) {
	cursor := s.cursor(m.partition.id)
	if m.leased && !m.settled {
		cursor.LeaseEnd = max(cursor.LeaseEnd, m.due)
	}

	if m.row != nil && !m.row.edited {
		m.row.edited = true
		s.edits.rows = append(s.edits.rows, m.row)
	}
}

func (s *state) cursor(partitionID int64) *store.Cursor {
	cursor := s.edits.cursors[partitionID]
	if cursor != nil {
		return cursor
	}

	if s.edits.cursors == nil {
		s.edits.cursors = map[int64]*store.Cursor{}
	}
	cursor = &store.Cursor{Partition: partitionID, LastRead: -1, LowestOpen: -1}
	s.edits.cursors[partitionID] = cursor
	return cursor
}

// flush replaces the edited rows and returns what must be written.
func (s *state) flush() *change {
	c := &change{settledReplays: s.edits.settledReplays}
	messages := s.edits.opened
	for _, r := range s.edits.rows {
		messages = append(messages, r.messages...)
		c.Deleted = append(c.Deleted, r.stored.ID)
		c.replaced = append(c.replaced, r.stored)
		delete(s.rows, r.stored.ID)
	}

	messages = slices.DeleteFunc(messages, func(m *message) bool { return m.settled })
	c.Inserted = s.makeRows(messages)
	c.LastID = s.lastID

	for _, id := range slices.Sorted(maps.Keys(s.edits.cursors)) {
		c.Cursors = append(c.Cursors, s.summarize(*s.edits.cursors[id]))
	}
	s.edits = edits{}
	return c
}

// summarize adds the partition's counts to its cursor, and evicts a partition without open messages.
func (s *state) summarize(cursor store.Cursor) store.Cursor {
	p := s.partitions[cursor.Partition]
	if p == nil || len(p.byOffset) == 0 {
		delete(s.partitions, cursor.Partition)
		return cursor
	}
	if p.messages.Len() == 0 {
		return cursor
	}

	cursor.LowestOpen = messageOf(p.messages.Front()).offset
	cursor.Open = p.messages.Len()
	cursor.Leased = p.leased
	return cursor
}

// makeRows puts messages that are in the same span and have the same status in one row.
func (s *state) makeRows(messages []*message) []store.Row {
	type rowKey struct {
		partition, first int64
		status           status
	}
	slices.SortFunc(messages, func(a, b *message) int {
		return cmp.Or(cmp.Compare(a.partition.id, b.partition.id), cmp.Compare(a.offset, b.offset))
	})

	var rows []*row
	var current *row
	var currentKey rowKey
	byKey := map[rowKey]*row{}
	for _, m := range messages {
		key := rowKey{m.partition.id, m.offset - m.offset%rowSpan, m.status}
		if current == nil || key != currentKey {
			current = byKey[key]
			currentKey = key
		}
		if current == nil {
			s.lastID++
			current = &row{stored: m.storedRow(s.lastID, key.first)}
			byKey[key] = current
			rows = append(rows, current)
		}
		current.take(m)
	}

	stored := make([]store.Row, len(rows))
	for i, r := range rows {
		s.rows[r.stored.ID] = r
		stored[i] = r.stored
	}
	return stored
}

// take appends a member. Members must come in offset order.
func (r *row) take(m *message) {
	addMember(&r.stored, m)
	r.messages = append(r.messages, m)
	m.row = r
}

func addMember(stored *store.Row, m *message) {
	stored.Members |= 1 << (m.offset - stored.FirstOffset)
	stored.Hashes = binary.BigEndian.AppendUint64(stored.Hashes, m.key)
	stored.Hashes = binary.BigEndian.AppendUint64(stored.Hashes, m.id)
}

// storedRow returns a row with the message's status and no members.
func (m *message) storedRow(id, firstOffset int64) store.Row {
	return store.Row{
		ID: id, Partition: m.partition.id, FirstOffset: firstOffset,
		Leased: m.leased, Rejected: m.rejected, Replayed: m.replayed,
		Attempts: m.attempts, Failures: m.failures, Expiries: m.expiries,
		Due: m.due, Stamp: m.stamp, FirstDelivered: m.firstDelivered,
		Lease: m.lease, LastError: m.lastError, Cancelled: m.cancelled, Redelivered: m.redelivered,
		Route: m.route,
	}
}

func statusOf(stored *store.Row) status {
	return status{
		leased: stored.Leased, rejected: stored.Rejected, replayed: stored.Replayed,
		attempts: stored.Attempts, failures: stored.Failures, expiries: stored.Expiries,
		due: stored.Due, stamp: stored.Stamp, firstDelivered: stored.FirstDelivered,
		lease: stored.Lease, lastError: stored.LastError, cancelled: stored.Cancelled, redelivered: stored.Redelivered,
		route: stored.Route,
	}
}

// apply brings the state up to date with rows that were deleted and inserted elsewhere. After an error the state must
// be discarded.
func (s *state) apply(deleted []int64, inserted []store.Row) error {
	slices.SortFunc(inserted, func(a, b store.Row) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	for i := range inserted {
		if err := s.applyRow(&inserted[i]); err != nil {
			return err
		}
	}

	for _, id := range deleted {
		r := s.rows[id]
		if r == nil {
			continue
		}
		delete(s.rows, id)

		for _, m := range r.messages {
			if m.row == r { // it has not moved to an inserted row
				s.remove(m)
			}
		}
		if p := s.partitions[r.stored.Partition]; p != nil && len(p.byOffset) == 0 {
			delete(s.partitions, p.id)
		}
	}
	return nil
}

func (s *state) applyRow(stored *store.Row) error {
	members := uint64(stored.Members)
	if len(stored.Hashes) != hashBytes*bits.OnesCount64(members) {
		return errCorruptRow
	}

	r := &row{stored: *stored}
	shared := statusOf(stored)
	for hashes := stored.Hashes; members != 0; hashes = hashes[hashBytes:] {
		offset := stored.FirstOffset + int64(bits.TrailingZeros64(members))
		members &= members - 1

		m := s.find(stored.Partition, offset)
		if m == nil {
			key := binary.BigEndian.Uint64(hashes)
			id := binary.BigEndian.Uint64(hashes[hashBytes/2:])
			m = s.add(stored.Partition, offset, key, id, shared)
		} else if m.status != shared {
			s.setStatus(m, shared)
		}
		m.row = r
		r.messages = append(r.messages, m)
	}

	s.rows[stored.ID] = r
	return nil
}

// undo reverts the last flush.
func (s *state) undo(c *change) error {
	inserted := make([]int64, len(c.Inserted))
	for i := range c.Inserted {
		inserted[i] = c.Inserted[i].ID
	}

	s.lastID -= int64(len(inserted))
	return s.apply(inserted, c.replaced)
}
