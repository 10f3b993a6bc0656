package mesh

import (
	"encoding/binary"
	"math"

	"github.com/google/uuid"
	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// Bytes that surround the items of a v2 frame at most: version, array, kind, origin (2+16), destination (1+8), number
// (1+8), and the header of up to 65,535 items.
const (
	v2Envelope  = 1 + 1 + 1 + 18 + 9 + 9
	v2ItemsHead = 3
)

// encoder writes frames into one buffer that it reuses. It has one owner. Of msgpack it needs a few primitives: the library's encoder
// would bring all that its reflection can reach into the program.
type encoder struct{ buf []byte }

// Encode writes a frame; the bytes are the caller's until the next call. It checks nothing: what fits a frame is
// decided by who fills it.
func (e *encoder) Encode(f *Frame) []byte {
	e.buf = append(e.buf[:0], f.Version)
	if f.Version == 1 {
		e.encodeV1(f)
	} else {
		e.encodeV2(f)
	}
	return e.buf
}

func (e *encoder) encodeV1(f *Frame) {
	queue, partition, wide := "", "", true
	switch {
	case len(f.Wakes) > 0:
		queue, partition, wide = f.Wakes[0].Queue, f.Wakes[0].Partition, f.Wakes[0].QueueWide
	case len(f.Invalidations) > 0:
		queue = f.Invalidations[0].Queue
	}
	if wide {
		e.array(2)
	} else {
		e.array(3)
	}
	e.uint(uint64(f.Kind))
	e.string(queue)
	if !wide {
		e.string(partition)
	}
}

func (e *encoder) encodeV2(f *Frame) {
	e.array(5)
	e.uint(uint64(f.Kind))
	e.uuid(f.Origin)
	e.uint64(f.Destination)
	e.uint64(uint64(f.Number))
	switch f.Kind {
	case KindWake:
		e.wakes(f.Wakes)
	case KindInvalidation:
		e.array(len(f.Invalidations))
		for i := range f.Invalidations {
			e.invalidation(&f.Invalidations[i])
		}
	case KindBeacon:
		if f.Generation == 0 {
			e.array(2)
		} else {
			e.array(3)
		}
		e.uint(f.Round)
		e.bool(f.Echo)
		if f.Generation != 0 {
			e.uint(f.Generation)
		}
	case KindInterest:
		e.interest(f)
	default:
		e.null()
	}
}

func (e *encoder) interest(f *Frame) {
	fields := 2
	if len(f.declines.keys) > 0 {
		fields++
	}

	e.array(fields)
	e.uint(f.Generation)
	e.bytes(f.Interest) // nil for none
	if len(f.declines.keys) > 0 {
		e.declines(f.declines)
	}
}

// wakes writes neighbours of the same tenant and queue as one item.
func (e *encoder) wakes(wakes []Wake) {
	groups := 0
	for i := range wakes {
		if !sameItem(wakes, i) {
			groups++
		}
	}
	e.array(groups)
	for start := 0; start < len(wakes); {
		end := start + 1
		for end < len(wakes) && sameItem(wakes, end) {
			end++
		}
		first := &wakes[start]
		traces := countTraces(wakes[start:end])
		claimed := listed(&first.Claimed)
		hasMessage := first.Message != Message{}
		switch {
		case hasMessage:
			e.array(6)
		case len(claimed) > 0:
			e.array(5)
		case traces > 0:
			e.array(4)
		default:
			e.array(3)
		}
		e.tenant(first.Tenant, first.TenantKnown)
		e.string(first.Queue)
		if first.QueueWide {
			e.null()
		} else {
			e.array(end - start)
			for _, wake := range wakes[start:end] {
				e.string(wake.Partition)
			}
		}
		if traces > 0 {
			e.traces(wakes[start:end], traces)
		} else if len(claimed) > 0 || hasMessage {
			e.null()
		}
		if len(claimed) > 0 {
			e.claimed(claimed)
		} else if hasMessage {
			e.null()
		}
		if hasMessage {
			e.message(first.Message)
		}
		start = end
	}
}

// claimed writes row IDs, which may be negative, in two's complement.
func (e *encoder) claimed(groups []int64) {
	e.array(len(groups))
	for _, id := range groups {
		e.uint64(uint64(id))
	}
}

// messageSize includes the nulls that stand for no traces and no claimed groups.
const messageSize = 2 + 1 + 5*9

func (e *encoder) message(m Message) {
	e.array(5)
	e.uint(uint64(m.Offset))
	e.uint64(uint64(m.Micros))
	e.uint64(m.Key)
	e.uint64(m.ID)
	e.uint(uint64(m.Size))
}

func countTraces(wakes []Wake) int {
	count := 0
	for i := range wakes {
		if wakes[i].Trace != nil {
			count++
		}
	}
	return count
}

// traces writes the traced pushes of an item, each with the place of its partition in the item.
func (e *encoder) traces(wakes []Wake, count int) {
	e.array(count)
	for i := range wakes {
		if trace := wakes[i].Trace; trace != nil {
			e.array(4)
			e.uint(uint64(i))
			e.string(trace.Traceparent)
			e.uint(uint64(trace.First))
			e.uint(uint64(trace.Last))
		}
	}
}

// sameItem says whether wake i goes into the item of the wake before it.
func sameItem(wakes []Wake, i int) bool {
	if i == 0 {
		return false
	}
	a, b := &wakes[i-1], &wakes[i]
	if a.Claimed != b.Claimed || a.Message != b.Message {
		return false
	}
	return !a.QueueWide && !b.QueueWide && a.Tenant == b.Tenant && a.TenantKnown == b.TenantKnown && a.Queue == b.Queue
}

func (e *encoder) invalidation(i *Invalidation) {
	e.array(5)
	e.tenant(i.Tenant, i.TenantKnown)
	e.string(i.Queue)
	e.uint(uint64(i.Version))
	e.uint(i.flags())
	if i.Group == "" {
		e.null()
	} else {
		e.string(i.Group)
	}
}

func (e *encoder) array(n int) {
	if n <= int(msgpcode.FixedArrayMask) {
		e.buf = append(e.buf, msgpcode.FixedArrayLow|byte(n))
	} else {
		e.head(0, msgpcode.Array16, msgpcode.Array32, n)
	}
}

// head writes the code for a length of one, two or four bytes, and the length. Arrays have no code for one byte.
func (e *encoder) head(one, two, four byte, n int) {
	switch {
	case one != 0 && n <= math.MaxUint8:
		e.buf = append(e.buf, one, byte(n))
	case n <= math.MaxUint16:
		e.buf = binary.BigEndian.AppendUint16(append(e.buf, two), uint16(n))
	default:
		e.buf = binary.BigEndian.AppendUint32(append(e.buf, four), uint32(n))
	}
}

// uint takes as few bytes as the number needs.
func (e *encoder) uint(n uint64) {
	switch {
	case n <= uint64(msgpcode.PosFixedNumHigh):
		e.buf = append(e.buf, byte(n))
	case n <= math.MaxUint32:
		e.head(msgpcode.Uint8, msgpcode.Uint16, msgpcode.Uint32, int(n))
	default:
		e.uint64(n)
	}
}

// uint64 always takes nine bytes.
func (e *encoder) uint64(n uint64) {
	e.buf = binary.BigEndian.AppendUint64(append(e.buf, msgpcode.Uint64), n)
}

func (e *encoder) string(s string) {
	if len(s) <= int(msgpcode.FixedStrMask) {
		e.buf = append(e.buf, msgpcode.FixedStrLow|byte(len(s)))
	} else {
		e.head(msgpcode.Str8, msgpcode.Str16, msgpcode.Str32, len(s))
	}
	e.buf = append(e.buf, s...)
}

// bytes writes null for nil.
func (e *encoder) bytes(b []byte) {
	if b == nil {
		e.null()
		return
	}
	e.head(msgpcode.Bin8, msgpcode.Bin16, msgpcode.Bin32, len(b))
	e.buf = append(e.buf, b...)
}

func (e *encoder) bool(b bool) {
	if b {
		e.buf = append(e.buf, msgpcode.True)
	} else {
		e.buf = append(e.buf, msgpcode.False)
	}
}

func (e *encoder) null() { e.buf = append(e.buf, msgpcode.Nil) }

func (e *encoder) uuid(id uuid.UUID) { e.bytes(id[:]) }

func (e *encoder) tenant(id uuid.UUID, known bool) {
	if !known {
		e.null()
		return
	}
	e.uuid(id)
}

// Sizes of what the encoder writes, so that a frame is filled without encoding twice.

func stringSize(s string) int {
	switch {
	case len(s) < 32:
		return 1 + len(s)
	case len(s) < 256:
		return 2 + len(s)
	}
	return 3 + len(s)
}

func tenantSize(known bool) int {
	if known {
		return 18
	}
	return 1
}

// traceSize is the size of a traced push with the longest numbers that there are.
func traceSize(t *Trace) int { return 1 + 1 + stringSize(t.Traceparent) + 9 + 9 }

// claimedSize includes the null that stands for no traces.
func claimedSize(groups *claimedGroups) int {
	if groups[0] == 0 {
		return 0
	}
	return 1 + 1 + 9*len(listed(groups))
}

func invalidationSize(i *Invalidation) int {
	return 1 + tenantSize(i.TenantKnown) + stringSize(i.Queue) + 9 + 1 + stringSize(i.Group)
}
