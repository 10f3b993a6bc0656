package admin

import (
	"cmp"
	"encoding/binary"
	"iter"
	"math/bits"
	"slices"
	"time"

	"waggle/pg"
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
)

// openEntry is one open message.
type openEntry struct {
	row    *pg.ViewedRow
	offset int64
	key    uint64
	state  OpenState
	// head is the earliest open message with the same key, or nil if this is the one.
	head *openEntry
	// behind counts the entries in the state OpenBehindKey that have this one as their head.
	behind int64
}

// compare orders the entry relative to a position, by partition and offset.
func (e *openEntry) compare(at pg.OffsetPlace) int {
	return cmp.Or(cmp.Compare(e.row.Partition, at.Partition), cmp.Compare(e.offset, at.Offset))
}

func (e *openEntry) position() pg.OffsetPlace {
	return pg.OffsetPlace{Partition: e.row.Partition, Offset: e.offset}
}

// openEntries are a group's open messages, ordered by partition and offset.
type openEntries []*openEntry

// classify expands a group's rows and gives each message its state. It leaves out those that retention has
// removed, unless they are leased: these still hold their key and count towards maxInFlight.
func classify(rows []pg.ViewedRow, group *pg.ViewedGroup) openEntries {
	var entries openEntries
	for i := range rows {
		entries = entries.appendRow(&rows[i], group.Now)
	}
	slices.SortFunc(entries, func(a, b *openEntry) int { return a.compare(b.position()) })

	if group.Delivery == keyDelivery {
		entries.linkKeys()
	}
	return entries
}

func (all openEntries) appendRow(row *pg.ViewedRow, now time.Time) openEntries {
	state := OpenReady
	if row.Due != nil && row.Due.After(now) {
		state = OpenRetryWait
		if row.Leased {
			state = OpenLeased
		}
	}

	hashes := row.Hashes
	for offset := range memberOffsets(row.First, row.Members) {
		entry := &openEntry{row: row, offset: offset, state: state}
		if len(hashes) >= memberHashBytes {
			entry.key = binary.BigEndian.Uint64(hashes)
			hashes = hashes[memberHashBytes:]
		}
		if offset >= row.Start || row.Replayed || state == OpenLeased {
			all = append(all, entry)
		}
	}
	return all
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

// linkKeys marks the ready messages that follow another open message of their key in their partition.
func (all openEntries) linkKeys() {
	type partitionKey struct {
		partition int64
		key       uint64
	}
	heads := map[partitionKey]*openEntry{}

	for _, entry := range all {
		if entry.key == 0 {
			continue
		}

		key := partitionKey{entry.row.Partition, entry.key}
		entry.head = heads[key]
		switch {
		case entry.head == nil:
			heads[key] = entry
		case entry.state == OpenReady:
			entry.state = OpenBehindKey
			entry.head.behind++
		}
	}
}

// from returns the entries at or after a position.
func (all openEntries) from(at pg.OffsetPlace) openEntries {
	i, _ := slices.BinarySearchFunc(all, at, (*openEntry).compare)
	return all[i:]
}

// within returns the entries of a partition, or all of them for the ID 0.
func (all openEntries) within(partition int64) openEntries {
	if partition == 0 {
		return all
	}

	rest := all.from(pg.OffsetPlace{Partition: partition})
	later := rest.from(pg.OffsetPlace{Partition: partition + 1})
	return rest[:len(rest)-len(later)]
}

// find returns nil if the message is not open.
func (all openEntries) find(at pg.OffsetPlace) *openEntry {
	rest := all.from(at)
	if len(rest) == 0 || rest[0].position() != at {
		return nil
	}
	return rest[0]
}

// stored counts the entries that the limit on open messages applies to.
func (all openEntries) stored() (n int64) {
	for _, entry := range all {
		if entry.row.ID >= 0 {
			n++
		}
	}
	return n
}

func (all openEntries) count() (counts OpenCounts) {
	for _, entry := range all {
		switch entry.state {
		case OpenLeased:
			counts.Leased++
		case OpenRetryWait:
			counts.RetryWait++
		case OpenBehindKey:
			counts.BehindKey++
		case OpenReady:
			counts.Ready++
		}
	}
	return counts
}

// soonest returns the entry in a state with a due time that ends first, or nil.
func (all openEntries) soonest(state OpenState) (first *openEntry) {
	for _, entry := range all {
		if entry.state == state && (first == nil || entry.row.Due.Before(*first.row.Due)) {
			first = entry
		}
	}
	return first
}

// busiest returns the entry with the most messages behind it, or nil if none has any.
func (all openEntries) busiest() (most *openEntry) {
	for _, entry := range all {
		if entry.behind > 0 && (most == nil || entry.behind > most.behind) {
			most = entry
		}
	}
	return most
}
