package memory

import (
	"math/bits"
	"sync"

	"waggle/internal/lib/poison"
)

// Buffers of up to 16 MiB are recycled, in sizes that are powers of two.
const (
	smallestClass = 9
	largestClass  = 24
)

var pools [largestClass + 1]sync.Pool

// Buffer is a recycled byte slice.
type Buffer struct {
	// Bytes may hold the data of an earlier user.
	Bytes []byte
}

// Capacity returns the bytes that NewBuffer(size) occupies.
func Capacity(size int) int {
	if class := classOf(size); class <= largestClass {
		return 1 << class
	}
	return size
}

// NewBuffer returns a buffer of that length.
func NewBuffer(size int) *Buffer {
	if class := classOf(size); class <= largestClass {
		if buffer, ok := pools[class].Get().(*Buffer); ok {
			buffer.Bytes = buffer.Bytes[:size]
			return buffer
		}
	}
	return &Buffer{Bytes: make([]byte, size, Capacity(size))}
}

// Recycle gives the buffer away. Nothing may refer to its bytes afterwards. A nil buffer is ignored.
func (b *Buffer) Recycle() {
	if b == nil {
		return
	}
	if class := classOf(cap(b.Bytes)); class <= largestClass {
		poison.Bytes(b.Bytes)
		pools[class].Put(b)
	}
}

func classOf(size int) int {
	return max(bits.Len(uint(max(size, 1)-1)), smallestClass)
}
