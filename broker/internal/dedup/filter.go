package dedup

import (
	"encoding/binary"
	"math"

	"waggle/broker/segment"
)

// filter is a Bloom filter over the hashes of a range of offsets.
type filter struct {
	low, high int64
	newest    int64
	count     int
	capacity  int
	bits      []uint64
}

func newFilter(capacity int) *filter {
	return &filter{low: math.MaxInt64, high: -1, capacity: capacity, bits: make([]uint64, capacity*filterBits/64)}
}

// take adds the segment that stands before or after those that are in the filter.
func (f *filter) take(s Segment) {
	count := s.Count()
	f.count += count
	f.low, f.high, f.newest = min(f.low, s.Base), max(f.high, s.Base+int64(count)-1), max(f.newest, s.Micros)
	for i := range count {
		if h := segment.Hash(s.IDs[i*segment.HashSize:]); h != (segment.Hash{}) {
			f.put(h)
		}
	}
}

// Each hash has its bits in one block of a cache line's size: a hash that is not there costs one miss. The hash is
// uniform already: its first half chooses the block and one bit, pieces of the second the other bits. A false positive,
// about one in 100,000, costs a look into every id of the filter's range: with half the bits a fast partition spent a
// third of PostgreSQL's time on such looks.
func (f *filter) block(h segment.Hash) (block []uint64, first uint64) {
	n := uint64(len(f.bits) / blockWords)
	a := binary.LittleEndian.Uint64(h[:])
	at := a % n * blockWords
	return f.bits[at : at+blockWords : at+blockWords], a >> 55
}

func (f *filter) put(h segment.Hash) {
	block, bit := f.block(h)
	pieces := binary.LittleEndian.Uint64(h[8:])
	for range filterProbe {
		block[bit>>6%blockWords] |= 1 << (bit % 64)
		bit = pieces
		pieces >>= 9
	}
}

func (f *filter) has(h segment.Hash) bool {
	block, bit := f.block(h)
	pieces := binary.LittleEndian.Uint64(h[8:])
	for range filterProbe {
		if block[bit>>6%blockWords]&(1<<(bit%64)) == 0 {
			return false
		}
		bit = pieces
		pieces >>= 9
	}
	return true
}
