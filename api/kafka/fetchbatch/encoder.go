package fetchbatch

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"math/bits"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/internal/domain/payload"
	"waggle/internal/lib/poison"
)

// Positions in a batch's header. See "Record Batch" in Kafka's documentation of the message format.
const (
	lengthAt     = 8
	epochAt      = 12
	magicAt      = 16
	checksumAt   = 17
	attributesAt = 21
	lastOffsetAt = 23
	firstTimeAt  = 27
	maxTimeAt    = 35
	producerAt   = 43
	countAt      = 57
	headerSize   = 61
)

const (
	magic = 2
	// markerAttributes are those of a transactional control batch.
	markerAttributes = 0x30
	// markersFrom is the first Fetch version whose clients all hide control batches.
	markersFrom = 11
	noTimestamp = -1
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	// A commit marker has version 0 and type 1 as its key, and version 0 and a coordinator epoch as its value.
	markerKey   = []byte{0, 0, 0, 1}
	markerValue = []byte{0, 0, 0, 0, 0, 0}
)

// Encoder builds the batches of one response in one buffer. The zero value is ready.
type Encoder struct {
	buffer  []byte
	headers []segment.Header
	batch   batch
	// hasRecords does not count the batches of Gap.
	hasRecords bool
}

// batch describes the batch at the end of the buffer.
type batch struct {
	start              int
	attributes         uint16
	epoch              int32
	base               int64
	firstTime, maxTime int64
	count              int
}

// record is what one Kafka record holds. A nil key or value is null.
type record struct {
	offset, timestamp int64
	key, value        []byte
	headers           []segment.Header
}

// Reset invalidates all batches that were returned, and keeps the buffer.
func (e *Encoder) Reset() {
	poison.Bytes(e.buffer)
	e.buffer = e.buffer[:0]
	e.hasRecords = false
	clear(e.headers[:cap(e.headers)])
}

// Len is the size of all batches since Reset.
func (e *Encoder) Len() int { return len(e.buffer) }

// Records returns a batch of as many records of the log as fit into limit bytes. The first record since Reset
// is included whatever its size, so that a consumer always advances. The result may be empty, but is never nil.
func (e *Encoder) Records(log *broker.TopicLog, limit int, leaderEpoch int32) []byte {
	e.batch = batch{start: len(e.buffer), epoch: leaderEpoch}
	for _, run := range log.Runs {
		appended := run.CreatedAt.UnixMilli()
		for i := run.From; i < run.Segment.Len(); i++ {
			if run.Segment.Removed(i) {
				continue
			}

			r := record{offset: run.Base + int64(i), timestamp: appended}
			e.load(&r, run.Segment, i)
			room := limit
			if !e.hasRecords {
				room = math.MaxInt
			}
			if !e.add(&r, room) {
				return e.finish(r.offset)
			}
			e.hasRecords = true
		}
	}
	return e.finish(log.Next)
}

// Gap returns a batch that moves a consumer from offset to next without giving it a record.
func (e *Encoder) Gap(offset, next int64, fetchVersion int16, leaderEpoch int32) []byte {
	e.batch = batch{start: len(e.buffer), epoch: leaderEpoch}
	r := record{offset: offset - 1, timestamp: noTimestamp}
	if fetchVersion >= markersFrom {
		e.batch.attributes = markerAttributes
		r = record{offset: next - 1, timestamp: noTimestamp, key: markerKey, value: markerValue}
	}

	e.add(&r, math.MaxInt)
	return e.finish(next)
}

// load fills in the content of a stored record.
func (e *Encoder) load(r *record, s segment.Segment, i int) {
	metadata, value := s.Content(i)
	if !payload.IsNull(metadata.Encoding(), value) {
		r.value = value
	}
	if len(metadata) == 0 {
		return
	}

	r.key, _ = metadata.RawKey()
	if timestamp, present := metadata.Timestamp(); present {
		r.timestamp = timestamp
	}
	e.headers = metadata.AppendRawHeaders(e.headers[:0])
	r.headers = e.headers
}

// add appends a record unless the batch would exceed limit bytes, or the range of its offsets.
func (e *Encoder) add(r *record, limit int) bool {
	b := &e.batch
	used := len(e.buffer) - b.start
	if b.count == 0 {
		b.base = max(r.offset, 0) // a gap at offset 0 has a record at -1, and franz-go refuses a negative base
		b.firstTime, b.maxTime = r.timestamp, r.timestamp
		used = headerSize
	}

	offsetDelta, timeDelta := r.offset-b.base, r.timestamp-b.firstTime
	size := 1 + varintSize(timeDelta) + varintSize(offsetDelta) + bytesSize(r.key) + bytesSize(r.value)
	size += varintSize(int64(len(r.headers)))
	for _, header := range r.headers {
		size += bytesSize(header.Name) + bytesSize(header.Value)
	}
	if offsetDelta >= math.MaxInt32 || used+varintSize(int64(size))+size > limit {
		return false
	}

	out := e.buffer
	if b.count == 0 {
		var header [headerSize]byte
		out = append(out, header[:]...)
	}
	out = binary.AppendVarint(out, int64(size))
	out = append(out, 0) // attributes
	out = binary.AppendVarint(out, timeDelta)
	out = binary.AppendVarint(out, offsetDelta)
	out = appendBytes(out, r.key)
	out = appendBytes(out, r.value)
	out = binary.AppendVarint(out, int64(len(r.headers)))
	for _, header := range r.headers {
		out = appendBytes(out, header.Name)
		out = appendBytes(out, header.Value)
	}

	e.buffer = out
	b.maxTime = max(b.maxTime, r.timestamp)
	b.count++
	return true
}

// finish writes the header of a batch that covers the offsets below next, as far as one batch can.
func (e *Encoder) finish(next int64) []byte {
	b := &e.batch
	if b.count == 0 {
		return []byte{}
	}

	out := e.buffer[b.start:len(e.buffer):len(e.buffer)]
	binary.BigEndian.PutUint64(out, uint64(b.base))
	binary.BigEndian.PutUint32(out[lengthAt:], uint32(len(out)-epochAt))
	binary.BigEndian.PutUint32(out[epochAt:], uint32(b.epoch))
	out[magicAt] = magic
	binary.BigEndian.PutUint16(out[attributesAt:], b.attributes)
	binary.BigEndian.PutUint32(out[lastOffsetAt:], uint32(min(next-1-b.base, math.MaxInt32-1)))
	binary.BigEndian.PutUint64(out[firstTimeAt:], uint64(b.firstTime))
	binary.BigEndian.PutUint64(out[maxTimeAt:], uint64(b.maxTime))
	for i := producerAt; i < countAt; i++ {
		out[i] = 0xff // producer ID, producer epoch and first sequence are -1
	}
	binary.BigEndian.PutUint32(out[countAt:], uint32(b.count))
	binary.BigEndian.PutUint32(out[checksumAt:], crc32.Checksum(out[attributesAt:], castagnoli))
	return out
}

func appendBytes(out, field []byte) []byte {
	if field == nil {
		return binary.AppendVarint(out, -1)
	}
	return append(binary.AppendVarint(out, int64(len(field))), field...)
}

// bytesSize holds for nil too, because -1 and 0 both take one byte.
func bytesSize(field []byte) int { return varintSize(int64(len(field))) + len(field) }

func varintSize(n int64) int {
	zigzag := uint64(n<<1) ^ uint64(n>>63)
	return (bits.Len64(zigzag|1) + 6) / 7
}
