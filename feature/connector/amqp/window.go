package amqp

import (
	"net"
	"sync"
	"time"
)

const (
	// windowBytes bounds the bodies that a source holds, give or take the messages that are being read.
	windowBytes = 64 << 20
	// resumeTimeout replaces the read deadline after a pause. It is three of the library's heartbeats.
	resumeTimeout = 30 * time.Second
)

// window is a socket that pauses reading while too many received bytes wait to be stored. RabbitMQ limits deliveries
// only by number, and the library buffers all that it can read.
type window struct {
	net.Conn

	mu      sync.Mutex // guards what follows
	changed sync.Cond
	held    int
	closed  bool
}

func newWindow(conn net.Conn) *window {
	w := &window{Conn: conn}
	w.changed.L = &w.mu
	return w
}

// add counts bytes as held, or releases them if the number is negative.
func (w *window) add(bytes int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.held += bytes
	w.changed.Broadcast()
}

// Read implements net.Conn.
func (w *window) Read(p []byte) (int, error) {
	if w.awaitRoom() {
		_ = w.SetReadDeadline(time.Now().Add(resumeTimeout)) // if this fails, so does the read
	}
	return w.Conn.Read(p)
}

func (w *window) awaitRoom() (paused bool) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for w.held >= windowBytes && !w.closed {
		paused = true
		w.changed.Wait()
	}
	return paused
}

// Close implements net.Conn.
func (w *window) Close() error {
	err := w.Conn.Close()

	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	w.changed.Broadcast()
	return err
}
