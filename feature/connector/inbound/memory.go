package inbound

import (
	"errors"
	"io"
	"net/http"
	"sync"

	"waggle/feature"
	"waggle/internal/lib/budget"
)

const (
	// requestBytes is charged for each request, whose headers and connection take memory too.
	requestBytes = 64 << 10
	// firstPiece is the size of a body's first buffer.
	firstPiece = 16 << 10

	// Bodies above these sizes wait for a turn.
	largeToDecode = 16 << 10
	largeToStore  = 4 << 20
)

var (
	// ErrBusy refuses a request for which its source has no memory left.
	ErrBusy = feature.Refuse(http.StatusTooManyRequests, "rate_limited",
		"too many concurrent requests to this source; retry later")
	// ErrTooLarge means that a body exceeds the limit that was passed to Read.
	ErrTooLarge = errors.New("the body exceeds the limit")
)

// Memory bounds the bytes that requests to sources hold. A source may hold at most half of what the others leave, so
// the senders to one source cannot starve another. It is safe for concurrent use.
type Memory struct {
	decoding, storing *turns
	shared            *budget.Budget
	uploads           budget.Uploads[*Lease]

	mu   sync.Mutex // guards what follows
	held map[string]int64
}

// NewMemory returns a Memory of that many bytes for all sources together.
func NewMemory(bytes int64) *Memory {
	return &Memory{
		decoding: newTurns(largeToDecode),
		storing:  newTurns(largeToStore),
		shared:   budget.New(bytes),
		held:     map[string]int64{},
	}
}

// Lease admits a request to a source, or returns ErrBusy. The caller must release the lease.
func (m *Memory) Lease(source string) (*Lease, error) {
	lease := &Lease{memory: m, source: source, hold: m.shared.NewHold()}
	if err := lease.Take(requestBytes); err != nil {
		return nil, err
	}
	return lease, nil
}

// Lease is the memory of one request. A nil Lease is unlimited.
type Lease struct {
	memory *Memory
	source string
	hold   budget.Hold
}

// Take adds bytes to the lease, or returns ErrBusy. It evicts slow uploads if memory is short.
func (l *Lease) Take(bytes int64) error {
	if l == nil {
		return nil
	}

	for !l.tryTake(bytes) {
		if !l.memory.uploads.EvictSlowest(l.mayEvict) {
			return ErrBusy
		}
	}
	return nil
}

// mayEvict spares the sources that hold less, so that a flooded source cannot interrupt their uploads.
func (l *Lease) mayEvict(other *Lease) bool {
	m := l.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.held[other.source] >= m.held[l.source]
}

func (l *Lease) tryTake(bytes int64) bool {
	m := l.memory
	m.mu.Lock()
	defer m.mu.Unlock()

	// As much as the source holds must stay free.
	held := m.held[l.source] + bytes
	if !l.hold.ResizeWithin(l.hold.Size()+bytes, m.shared.Size()-held) {
		return false
	}
	m.held[l.source] = held
	return true
}

// Release returns all memory of the request.
func (l *Lease) Release() {
	m := l.memory
	m.mu.Lock()
	defer m.mu.Unlock()

	m.held[l.source] -= l.hold.Size()
	if m.held[l.source] == 0 {
		delete(m.held, l.source)
	}
	l.hold.Release()
}

// Upload returns a reader of the request's body. If another request takes the lease's memory meanwhile, interrupt must
// end the pending read, which then returns budget.ErrEvicted.
func (l *Lease) Upload(body io.Reader, interrupt func()) io.Reader {
	return l.memory.uploads.Track(l, body, func() {
		interrupt()
		l.Release()
	})
}

// Read reads up to limit bytes to the end, or returns ErrTooLarge, ErrBusy or the reader's error. It takes memory as
// the bytes arrive, not as they are announced.
func (l *Lease) Read(from io.Reader, limit int64) ([]byte, error) {
	var data []byte
	for {
		if len(data) == cap(data) {
			// Reading one byte more than the limit reveals a longer body.
			size := min(max(2*int64(cap(data)), firstPiece), limit+1)
			if err := l.Take(size - int64(cap(data))); err != nil {
				return nil, err
			}
			data = append(make([]byte, 0, size), data...)
		}

		n, err := from.Read(data[len(data):cap(data)])
		data = data[:len(data)+n]
		switch {
		case int64(len(data)) > limit:
			return nil, ErrTooLarge
		case errors.Is(err, io.EOF):
			return data, nil
		case err != nil:
			return nil, err
		}
	}
}
