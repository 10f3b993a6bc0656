package dedup

import (
	"encoding/binary"
	"sort"

	"waggle/broker/segment"
)

// recent holds the transaction ids of a partition's newest records, and finds the place of one. Three lookups and one insertion a
// message made a map the dearest part of a push after compression: here an id that is not there costs one cache miss, none is
// ever deleted by itself, and the hashes stay where the segment has them.
type recent struct {
	segments []numbered // oldest first
	entries  int        // records in them
	// slots is an open hash table, at most half full: for each id some bits of its hash, and which record it is of all since
	// the table was made, from 1 on. Those of records that have left stay until the table is made anew.
	slots []uint32
	taken int // slots
	next  int // number of the next record
}

// Segment is the cached part of a log segment: its base offset, creation time in Unix microseconds and one hash per record.
type Segment struct {
	Base   int64
	Micros int64
	IDs    []byte
	// Merged is the number of offsets of a row whose hashes compaction has dropped, and otherwise 0.
	Merged int
}

// Count returns the number of records.
func (s *Segment) Count() int { return len(s.IDs) / segment.HashSize }

// End returns the offset after the segment.
func (s *Segment) End() int64 { return s.Base + int64(s.Count()+s.Merged) }

type numbered struct {
	Segment
	first int // number of its first record
}

const (
	numberBits = 20
	maxNumber  = 1<<numberBits - 1
	minSlots   = 16
	slotCost   = 4
	// segmentCost is what a Segment takes besides its ids.
	segmentCost = 48
)

func (r *recent) bytes() int {
	return len(r.slots)*slotCost + len(r.segments)*segmentCost + r.entries*segment.HashSize
}

// add takes the next segment, of which at least one record has an id.
func (r *recent) add(s Segment) {
	count := s.Count()
	r.segments = append(r.segments, numbered{Segment: s})
	r.entries += count
	if 2*(r.taken+count) > len(r.slots) || r.next+count > maxNumber {
		r.remake()
		return
	}
	r.enter(&r.segments[len(r.segments)-1])
}

// remake builds the table for what is there, with room for as much again.
func (r *recent) remake() {
	size := minSlots
	for size < 4*r.entries {
		size *= 2
	}
	if size == len(r.slots) {
		clear(r.slots)
	} else {
		r.slots = make([]uint32, size)
	}
	r.taken, r.next = 0, 1
	for i := range r.segments {
		r.enter(&r.segments[i])
	}
}

func (r *recent) enter(s *numbered) {
	s.first = r.next
	mask := len(r.slots) - 1
	for i := 0; i < len(s.IDs); i += segment.HashSize {
		h := segment.Hash(s.IDs[i:])
		if h == (segment.Hash{}) {
			continue
		}
		at, mark := slotOf(h)
		for at &= mask; r.slots[at] != 0; at = (at + 1) & mask {
		}
		r.slots[at] = mark | uint32(s.first+i/segment.HashSize)
		r.taken++
	}
	r.next += s.Count()
}

// slotOf is where the search for a hash begins, before the mask, and the bits that mark its slot.
func slotOf(h segment.Hash) (at int, mark uint32) {
	bits := binary.LittleEndian.Uint64(h[8:])
	return int(bits >> 32), uint32(bits) << numberBits
}

// find returns the place of the newest record with this hash.
func (r *recent) find(h segment.Hash) (found Place, ok bool) {
	if len(r.slots) == 0 {
		return Place{}, false
	}
	mask := len(r.slots) - 1
	at, mark := slotOf(h)
	for at &= mask; r.slots[at] != 0; at = (at + 1) & mask {
		if r.slots[at]&^maxNumber != mark {
			continue
		}
		if here, same := r.read(int(r.slots[at]&maxNumber), h); same && (!ok || here.Offset > found.Offset) {
			found, ok = here, true
		}
	}
	return found, ok
}

// read returns the place of the record with this number, if it is still here and the hash is its.
func (r *recent) read(number int, h segment.Hash) (Place, bool) {
	i := sort.Search(len(r.segments), func(i int) bool { return r.segments[i].first > number }) - 1
	if i < 0 {
		return Place{}, false
	}
	s := &r.segments[i]
	n := number - s.first
	if segment.Hash(s.IDs[n*segment.HashSize:]) != h {
		return Place{}, false
	}
	return Place{Offset: s.Base + int64(n), Micros: s.Micros}, true
}

// drop takes out the oldest segment.
func (r *recent) drop() Segment {
	old := r.segments[0].Segment
	r.segments[0] = numbered{}
	r.segments = r.segments[1:]
	r.entries -= old.Count()
	if len(r.segments) == 0 {
		*r = recent{}
	}
	return old
}
