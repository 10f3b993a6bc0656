package kafka

import (
	"net"
	"slices"
	"sync"
	"time"
)

const (
	// A client has stalled if it takes longer than stallTimeout to receive stallChunk bytes.
	stallTimeout = 2 * time.Second
	stallChunk   = 256 << 10
)

// stallWatch ends a write to a stalled client, but only while other requests wait for the memory that it holds.
type stallWatch struct {
	stream net.Conn
	scarce func() bool

	mu sync.Mutex // guards timer
	// timer is nil once the write has ended.
	timer *time.Timer
}

// writeUnlessStalled writes a frame. It fails with a timeout if the client stalls while scarce returns true.
func writeUnlessStalled(stream net.Conn, frame []byte, scarce func() bool) (written int, err error) {
	watch := &stallWatch{stream: stream, scarce: scarce}
	defer watch.stop()

	for chunk := range slices.Chunk(frame, stallChunk) {
		watch.restart()
		n, err := stream.Write(chunk)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

func (w *stallWatch) restart() {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.timer == nil {
		w.timer = time.AfterFunc(stallTimeout, w.check)
		return
	}
	w.timer.Reset(stallTimeout)
}

func (w *stallWatch) check() {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.timer == nil {
		return
	}
	if w.scarce() {
		_ = w.stream.SetWriteDeadline(time.Now()) // the write reports a closed socket
		return
	}
	w.timer.Reset(stallTimeout)
}

func (w *stallWatch) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.timer != nil {
		w.timer.Stop()
		w.timer = nil
	}
}
