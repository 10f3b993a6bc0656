// Package collect gathers the batches of a busy queue into objects, in front of the lanes.
//
//	stream := collector.Stream(key)
//	if !stream.Add(batch, size, sizeOfRequest) {
//		commit(batch)
//	}
//	// ... and after the commit, in both cases:
//	stream.Done(size)
//
// A queue is busy while it receives about 1 MiB/s. Its open object is closed at 4 MiB, after 250 ms, or when waiting
// longer is unlikely to add anything. Objects upload concurrently, and their batches are committed in order of arrival.
//
// The package knows nothing of a batch but its size.
package collect

import (
	"context"
	"sync"
	"time"
)

// Config has the dependencies of a Collector for batches of type B.
type Config[B any] struct {
	// MaxBytes bounds the batches that wait in all queues together.
	MaxBytes int
	// Ready reports whether uploads work. It must not wait.
	Ready func() bool
	// Upload tries to put the batches into one object. It must return soon after ctx has ended.
	Upload func(ctx context.Context, batches []B)
	// Commit receives the batches of each object, whether they were uploaded or not. It must not wait.
	Commit func(batches []B)
}

// Key identifies a queue. Row IDs can repeat in another history of the database.
type Key struct {
	// Queue is the ID of the queue's row, and History the history in which it was read.
	Queue, History int64
}

// Collector holds the streams of one broker. It is safe for concurrent use.
type Collector[B any] struct {
	config  Config[B]
	ctx     context.Context // ends with Stop
	stop    context.CancelFunc
	objects sync.WaitGroup

	mu      sync.Mutex // guards what follows, and all streams and their objects
	streams map[Key]*Stream[B]
	held    int
}

// New returns a collector, which must be stopped.
func New[B any](config Config[B]) *Collector[B] {
	c := &Collector[B]{config: config, streams: map[Key]*Stream[B]{}}
	c.ctx, c.stop = context.WithCancel(context.Background())
	return c
}

// Stream returns the stream of a queue, for one request.
func (c *Collector[B]) Stream(key Key) *Stream[B] {
	c.mu.Lock()
	defer c.mu.Unlock()

	s := c.streams[key]
	if s == nil {
		s = &Stream[B]{collector: c}
		c.streams[key] = s
	}
	s.activeAt = time.Now()
	return s
}

// EvictIdle drops the streams that have been unused for a minute.
func (c *Collector[B]) EvictIdle() {
	c.mu.Lock()
	defer c.mu.Unlock()

	for key, s := range c.streams {
		if s.unfinished == 0 && time.Since(s.activeAt) > time.Minute {
			delete(c.streams, key)
		}
	}
}

// Stop ends all uploads, and returns once every batch has been passed to Commit. No batch is taken afterwards.
func (c *Collector[B]) Stop() {
	c.mu.Lock()
	c.stop()
	c.mu.Unlock()
	c.objects.Wait()
}
