package collect

import (
	"math"
	"time"

	"waggle/internal/lib/chans"
)

const (
	// busyRate is in bytes per second. It is averaged over about ratePeriod.
	busyRate   = 1 << 20
	ratePeriod = 500 * time.Millisecond
	// largeRequest is the size from which a request is uploaded even on a quiet queue.
	largeRequest = 256 << 10

	// An object is closed at maxObject bytes or after maxWait. Below minObject, it is not worth a request.
	minObject, maxObject = 64 << 10, 4 << 20
	maxWait              = 250 * time.Millisecond
	// After shortSilence without a batch, all producers seem to be waiting. An object that is still too small gets
	// longSilence.
	shortSilence, longSilence = 5 * time.Millisecond, 50 * time.Millisecond
	// bypassTime is how long batches are not collected after their producers have proved too few to fill an object.
	bypassTime = 2 * time.Second
)

// Stream is the batches of one queue.
type Stream[B any] struct {
	collector *Collector[B]

	// rate is in bytes per second, as of ratedAt.
	rate    float64
	ratedAt time.Time
	// unfinished counts the bytes between Add and Done, whether they were taken or not.
	unfinished int
	// activeAt is when a batch last arrived or finished.
	activeAt    time.Time
	bypassUntil time.Time
	// last is the newest object whose batches have not been passed to Commit, or nil.
	last *object[B]
}

// object is the batches of one upload.
type object[B any] struct {
	batches  []B
	size     int
	openedAt time.Time
	// hasLarge says that it has a part of a large request.
	hasLarge bool
	isClosed bool
	// changed is signalled when it may be due earlier.
	changed chan struct{}
	// passed is closed once its batches have been passed to Commit.
	passed chan struct{}
}

// Add reports whether it has taken the batch. requestSize is what the batch's request sends to this queue.
func (s *Stream[B]) Add(batch B, size, requestSize int) bool {
	c := s.collector
	c.mu.Lock()
	defer c.mu.Unlock()

	now := time.Now()
	s.rate = s.rateAt(now) + float64(size)/ratePeriod.Seconds()
	s.ratedAt = now
	s.activeAt = now
	s.unfinished += size

	if c.ctx.Err() != nil || c.held+size > c.config.MaxBytes {
		return false
	}
	isLarge := requestSize >= largeRequest
	isWanted := (isLarge || s.isBusy(now)) && c.config.Ready()
	if !isWanted && s.last == nil { // otherwise it must stay behind the earlier batches
		return false
	}

	o := s.objectFor(size, now)
	o.batches = append(o.batches, batch)
	o.size += size
	o.hasLarge = o.hasLarge || isLarge
	c.held += size
	chans.Signal(o.changed)
	return true
}

// Done must follow each Add, once the batch has its result.
func (s *Stream[B]) Done(size int) {
	s.collector.mu.Lock()
	defer s.collector.mu.Unlock()

	s.unfinished -= size
	s.activeAt = time.Now()
	if s.last != nil {
		chans.Signal(s.last.changed)
	}
}

func (s *Stream[B]) rateAt(now time.Time) float64 {
	return s.rate * math.Exp(-now.Sub(s.ratedAt).Seconds()/ratePeriod.Seconds())
}

func (s *Stream[B]) isBusy(now time.Time) bool {
	return s.rate >= busyRate && (s.unfinished >= minObject || now.After(s.bypassUntil))
}

// objectFor returns an open object with room for size bytes.
func (s *Stream[B]) objectFor(size int, now time.Time) *object[B] {
	previous := s.last
	if previous != nil && !previous.isClosed {
		if previous.size+size <= maxObject {
			return previous
		}
		previous.isClosed = true
		chans.Signal(previous.changed)
	}

	o := &object[B]{openedAt: now, changed: make(chan struct{}, 1), passed: make(chan struct{})}
	s.last = o
	s.collector.objects.Go(func() { s.serve(o, previous) })
	return o
}

// serve takes an object from its first batch to Commit. previous may be nil.
func (s *Stream[B]) serve(o, previous *object[B]) {
	c := s.collector
	for wait := s.closeIfDue(o); wait > 0; wait = s.closeIfDue(o) {
		select {
		case <-time.After(wait):
		case <-o.changed:
		case <-c.ctx.Done():
		}
	}

	if o.isWorthUploading() && c.ctx.Err() == nil && c.config.Ready() {
		c.config.Upload(c.ctx, o.batches)
	}
	if previous != nil {
		<-previous.passed
	}
	c.config.Commit(o.batches)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.held -= o.size
	o.batches = nil
	if s.last == o {
		s.last = nil
	}
	close(o.passed)
}

func (o *object[B]) isWorthUploading() bool { return o.hasLarge || o.size >= minObject }

// closeIfDue returns how long the object stays open if nothing changes, or 0 once it is closed.
func (s *Stream[B]) closeIfDue(o *object[B]) time.Duration {
	c := s.collector
	c.mu.Lock()
	defer c.mu.Unlock()

	now := time.Now()
	isWanted := (o.hasLarge || s.isBusy(now)) && c.config.Ready() && c.ctx.Err() == nil
	if o.isClosed || o.size >= maxObject || !isWanted {
		o.isClosed = true
		return 0
	}

	wait := min(maxWait-now.Sub(o.openedAt), s.silenceFor(o)-now.Sub(s.activeAt))
	if wait > 0 {
		return wait
	}
	if !o.isWorthUploading() {
		s.bypassUntil = now.Add(bypassTime)
	}
	o.isClosed = true
	return 0
}

// silenceFor returns how long the stream must be inactive for the object to close early.
func (s *Stream[B]) silenceFor(o *object[B]) time.Duration {
	switch {
	case o.size < maxObject/4 && s.unfinished > o.size:
		return maxWait // other producers are about to get their responses, and to send more
	case o.isWorthUploading():
		return shortSilence
	default:
		return longSilence
	}
}
