// Package logbuffer separates a process from the reader of its log, which may stall or go away.
package logbuffer

import (
	"bytes"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// entryOverhead is charged for each write, so that the limit also bounds the memory of very short lines.
const entryOverhead = 32

// handOverTimeout is how long a write waits for a reader that has kept up so far.
const handOverTimeout = 10 * time.Millisecond

// After a wait of more than slowHandOver, writes do not wait for slowPause. Otherwise a slow reader would set the pace.
const slowHandOver, slowPause = time.Millisecond, time.Second

var dropped atomic.Uint64

// Dropped returns the number of lines that all writers of this process have dropped.
func Dropped() uint64 { return dropped.Load() }

// Writer passes whole lines on in the background. When the buffer is full, it drops the oldest lines, so that the last
// ones before an exit are kept.
type Writer struct {
	out    io.Writer
	limit  int
	notice func(lines int) []byte
	// marker is from Prefer, or nil.
	marker []byte

	// slowAt is when a write last waited for long.
	slowAt atomic.Pointer[time.Time]

	mu sync.Mutex // guards what follows
	// entries wait to be written, and size is their charge against the limit.
	entries [][]byte
	size    int
	// preferred are older than entries, which have displaced them. preferredSize is their charge.
	preferred     [][]byte
	preferredSize int
	// unreported counts the lines that were dropped since the last notice.
	unreported int
	// drained is closed when the goroutine that writes has ended. It is nil while none runs.
	drained chan struct{}

	// torn is set if a failed write has left half a line. Only that goroutine uses it.
	torn bool
}

// New returns a writer that holds up to limit bytes. Where lines are missing, it writes the line that notice returns.
func New(out io.Writer, limit int, notice func(lines int) []byte) *Writer {
	return &Writer{out: out, limit: limit, notice: notice}
}

// Prefer gives the lines that contain the marker a second buffer of the same size, so that other lines cannot displace
// them. Call it before the first write.
func (w *Writer) Prefer(marker string) { w.marker = []byte(marker) }

// Write takes one or more whole lines, and never fails. If the buffer was empty, it waits a moment for the reader, so
// that a line normally survives a crash right after it, and keeps its place among the process's other output.
func (w *Writer) Write(lines []byte) (int, error) {
	if w.enqueue(lines) {
		w.handOver()
	}
	return len(lines), nil
}

func (w *Writer) handOver() {
	began := time.Now()
	if slowAt := w.slowAt.Load(); slowAt != nil && began.Sub(*slowAt) < slowPause {
		return
	}

	w.Flush(handOverTimeout)
	if time.Since(began) > slowHandOver {
		w.slowAt.Store(&began)
	}
}

// enqueue reports whether it has started the goroutine that writes.
func (w *Writer) enqueue(lines []byte) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	if len(lines)+entryOverhead > w.limit {
		w.drop(lines)
		return false
	}

	w.entries = append(w.entries, bytes.Clone(lines))
	w.size += len(lines) + entryOverhead
	for w.size > w.limit {
		w.displace(w.takeOldest())
	}

	if w.drained != nil {
		return false
	}

	w.drained = make(chan struct{})
	go w.drain()
	return true
}

// Flush waits until the buffer is empty, or the timeout has passed.
func (w *Writer) Flush(timeout time.Duration) {
	w.mu.Lock()
	drained := w.drained
	w.mu.Unlock()
	if drained == nil {
		return
	}

	select {
	case <-drained:
	case <-time.After(timeout):
	}
}

func (w *Writer) takeOldest() []byte {
	oldest := w.entries[0]
	w.entries[0] = nil
	w.entries = w.entries[1:]
	w.size -= len(oldest) + entryOverhead
	return oldest
}

func (w *Writer) displace(lines []byte) {
	charge := len(lines) + entryOverhead
	if w.marker == nil || !bytes.Contains(lines, w.marker) || w.preferredSize+charge > w.limit {
		w.drop(lines)
		return
	}

	w.preferred = append(w.preferred, lines)
	w.preferredSize += charge
}

// takeNext returns the oldest lines of both buffers. entries is never empty before preferred is.
func (w *Writer) takeNext() []byte {
	if len(w.preferred) == 0 {
		return w.takeOldest()
	}

	next := w.preferred[0]
	w.preferred[0] = nil
	w.preferred = w.preferred[1:]
	w.preferredSize -= len(next) + entryOverhead
	return next
}

func (w *Writer) drop(lines []byte) {
	count := max(bytes.Count(lines, []byte("\n")), 1)
	w.unreported += count
	dropped.Add(uint64(count))
}

// drain writes until the buffer is empty. It holds the mutex except while it writes.
func (w *Writer) drain() {
	w.mu.Lock()
	defer w.mu.Unlock()

	for len(w.entries) > 0 {
		lines := w.takeNext()
		if missing := w.unreported; missing > 0 && w.send(w.notice(missing)) {
			w.unreported -= missing
		}
		if !w.send(lines) {
			w.drop(lines)
		}
	}

	close(w.drained)
	w.drained = nil
}

// send releases the mutex for the write, and reports whether that succeeded.
func (w *Writer) send(lines []byte) bool {
	w.mu.Unlock()
	defer w.mu.Lock()

	if w.torn {
		lines = append([]byte("\n"), lines...)
	}
	written, err := w.out.Write(lines)
	if written > 0 {
		w.torn = err != nil && lines[written-1] != '\n'
	}
	return err == nil
}
