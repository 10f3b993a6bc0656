package admin

import (
	"cmp"
	"encoding/binary"
	"iter"
	"maps"
	"math"
	"math/bits"
	"slices"
	"time"

	"waggle/feature/admin/store"
)

// OpenState is what an open message is waiting for.
type OpenState string

// The states of an open message. The first that applies is shown.
const (
	// OpenLeased is held by a consumer.
	OpenLeased OpenState = "leased"
	// OpenRetryWait waits for the end of a retry delay.
	OpenRetryWait OpenState = "retry_wait"
	// OpenBehindKey waits until the earlier messages of its key are settled.
	OpenBehindKey OpenState = "behind_key"
	// OpenReady waits for a pop.
	OpenReady OpenState = "ready"
	// OpenCancelled is cancelled, but its group has not passed it yet. As a filter, it also selects such messages that
	// are unread or still leased.
	OpenCancelled OpenState = "cancelled"
)

// OpenCounts are numbers of open messages by state.
type OpenCounts struct {
	// Leased counts OpenLeased.
	Leased int64 `json:"leased"`
	// RetryWait counts OpenRetryWait.
	RetryWait int64 `json:"retryWait"`
	// BehindKey counts OpenBehindKey.
	BehindKey int64 `json:"behindKey"`
	// Ready counts OpenReady.
	Ready int64 `json:"ready"`
}

const (
	// memberHashBytes is the size of a member's entry in a row's hashes. It begins with the hash of the key.
	memberHashBytes = 16
	keyDelivery     = "key"
	// maxTrackedKeys bounds the memory of a scan. It exceeds the default maxOpen.
	maxTrackedKeys = 200_000
)

// openEntry is one open message.
type openEntry struct {
	row    *store.ViewedRow
	offset int64
	key    uint64
	state  OpenState
	// head is the earliest open message with the same key. It is set in the state OpenBehindKey.
	head *openEntry
	// behind counts the entries in the state OpenBehindKey that have this one as their head.
	behind int64
}

// compare orders the entry relative to a position, by partition and offset.
func (e *openEntry) compare(at store.OffsetPlace) int {
	return cmp.Or(cmp.Compare(e.row.Partition, at.Partition), cmp.Compare(e.offset, at.Offset))
}

func (e *openEntry) position() store.OffsetPlace {
	return store.OffsetPlace{Partition: e.row.Partition, Offset: e.offset}
}

// openScan turns a group's rows, ordered by partition and first offset, into entries with their states, ordered by
// partition and offset. It leaves out those that retention has removed, unless they are leased: these still hold their
// key and count towards maxInFlight.
type openScan struct {
	group *store.ViewedGroup
	visit func(*openEntry)
	// pending are the entries that a later row may precede, and reached is where the last row began.
	pending []*openEntry
	reached store.OffsetPlace
	// heads has the earliest entry of each key in that partition.
	heads map[uint64]*openEntry
}

func (s *openScan) add(row store.ViewedRow) {
	s.advance(store.OffsetPlace{Partition: row.Partition, Offset: row.First})

	state := stateOfRow(&row, s.group.Now)
	hashes := row.Hashes
	row.Hashes = nil // entries keep the row
	for offset := range memberOffsets(row.First, row.Members) {
		entry := &openEntry{row: &row, offset: offset, state: state}
		if len(hashes) >= memberHashBytes {
			entry.key = binary.BigEndian.Uint64(hashes)
			hashes = hashes[memberHashBytes:]
		}
		if offset >= row.Start || row.Replayed || state == OpenLeased {
			s.pending = append(s.pending, entry)
		}
	}
}

func (s *openScan) finish() { s.advance(store.OffsetPlace{Partition: math.MaxInt64}) }

// advance visits the entries before a position.
func (s *openScan) advance(to store.OffsetPlace) {
	if to == s.reached {
		return
	}

	slices.SortFunc(s.pending, func(a, b *openEntry) int { return cmp.Compare(a.offset, b.offset) })
	passed, _ := slices.BinarySearchFunc(s.pending, to, (*openEntry).compare)
	for _, entry := range s.pending[:passed] {
		s.link(entry)
		s.visit(entry)
	}
	s.pending = slices.Delete(s.pending, 0, passed)

	if to.Partition != s.reached.Partition {
		s.heads = map[uint64]*openEntry{}
	}
	s.reached = to
}

// link marks a ready message that follows another open message of its key.
func (s *openScan) link(entry *openEntry) {
	if entry.key == 0 || entry.state == OpenCancelled || s.group.Delivery != keyDelivery {
		return
	}

	switch head := s.heads[entry.key]; {
	case head == nil:
		if len(s.heads) >= maxTrackedKeys {
			s.evictKeys()
		}
		s.heads[entry.key] = entry
	case entry.state == OpenReady:
		entry.state, entry.head = OpenBehindKey, head
		head.behind++
	}
}

// evictKeys drops at least half of the keys, those that hold up the fewest messages. The next message of such a key
// counts as ready.
func (s *openScan) evictKeys() {
	for few := int64(1); len(s.heads) > maxTrackedKeys/2; few *= 2 {
		maps.DeleteFunc(s.heads, func(_ uint64, head *openEntry) bool { return head.behind < few })
	}
}

func stateOfRow(row *store.ViewedRow, now time.Time) OpenState {
	waits := row.Due != nil && row.Due.After(now)
	switch {
	case waits && row.Leased:
		return OpenLeased
	case row.Cancelled:
		return OpenCancelled
	case waits:
		return OpenRetryWait
	}
	return OpenReady
}

// memberOffsets yields the offsets that a row's bitmap stands for, in ascending order.
func memberOffsets(first, members int64) iter.Seq[int64] {
	return func(yield func(int64) bool) {
		for rest := uint64(members); rest != 0; rest &= rest - 1 {
			if !yield(first + int64(bits.TrailingZeros64(rest))) {
				return
			}
		}
	}
}

// openTally sums up the entries of a scan.
type openTally struct {
	counts OpenCounts
	// stored counts the entries that maxOpen applies to, and storedLeases the leased ones among them.
	stored, storedLeases int64
	// nextExpiry and nextRetry end their state first, and busiest has the most messages behind it. Each may be nil.
	nextExpiry, nextRetry, busiest *openEntry
	// redelivered has the most deliveries that ended without a failed ack, or is nil.
	redelivered *openEntry
}

func (t *openTally) add(entry *openEntry) {
	switch entry.state {
	case OpenLeased:
		t.counts.Leased++
		t.nextExpiry = sooner(t.nextExpiry, entry)
	case OpenRetryWait:
		t.counts.RetryWait++
		t.nextRetry = sooner(t.nextRetry, entry)
	case OpenBehindKey:
		t.counts.BehindKey++
		if t.busiest == nil || entry.head.behind > t.busiest.behind {
			t.busiest = entry.head
		}
	case OpenReady:
		t.counts.Ready++
	case OpenCancelled:
		return // the group's next round settles it
	}

	if !entry.row.Replayed {
		t.stored++
	}
	if !entry.row.Replayed && entry.state == OpenLeased {
		t.storedLeases++
	}
	if entry.unfailed() > t.redelivered.unfailed() {
		t.redelivered = entry
	}
}

// unfailed counts the deliveries that ended without a failed ack. It is zero for nil, and for a message whose consumer
// has asked for a delay.
func (e *openEntry) unfailed() int32 {
	switch {
	case e == nil, e.state == OpenRetryWait:
		return 0
	case e.state == OpenLeased:
		return e.row.Attempts - e.row.Failures - 1
	}
	return e.row.Attempts - e.row.Failures
}

func (t *openTally) examples() []*openEntry {
	return []*openEntry{t.nextExpiry, t.nextRetry, t.busiest, t.redelivered}
}

func sooner(best, entry *openEntry) *openEntry {
	if best == nil || entry.row.Due.Before(*best.row.Due) {
		return entry
	}
	return best
}
