package download

import (
	"errors"
	"maps"
	"slices"
	"time"

	"waggle/internal/lib/retry"
	"waggle/internal/storage/objectread"
	"waggle/internal/storage/objectref"
)

const (
	// maxWait bounds a request's wait for all its downloads.
	maxWait = 8 * time.Second
	// maxAttemptBytes bounds the bodies that one attempt asks for.
	maxAttemptBytes = 16 << 20
	// maxGatheredBytes is how far the gatherer may exceed the pool's memory. It is what one transaction may read.
	maxGatheredBytes = 64 << 20
)

// The errors for a body that is on its way. A request that stops waiting returns them, as an unavailable store.
var (
	// ErrSoon is for a body that is worth holding other messages back for.
	ErrSoon error = &objectread.Error{Err: errors.New("the download has not finished")}
	// ErrLate says that the store is slow or unavailable.
	ErrLate error = &objectread.Error{Err: errors.New("the download is taking too long")}
	// ErrRetrying says that an earlier download of the body has failed.
	ErrRetrying error = &objectread.Error{Err: errors.New("the download has failed and is being repeated")}
)

// IsPending reports whether err is for a body that is on its way.
func IsPending(err error) bool {
	return errors.Is(err, ErrSoon) || errors.Is(err, ErrLate) || errors.Is(err, ErrRetrying)
}

// Wait is the downloads of one request. It is not safe for concurrent use, and must be closed.
type Wait struct {
	pool    *Pool
	access  objectread.Access
	arrived time.Time
	// gathers says that the request needs all its bodies in one attempt.
	gathers  bool
	hasAsked bool
	// deadline is zero until the first Await.
	deadline time.Time

	// asked are the batches of the current attempt, and awaited those of earlier ones. Each entry is a pin.
	asked   map[*batch]struct{}
	awaited []*batch
	// firstBytes and retryBytes are the size of asked. Each has its own limit, so damage cannot crowd out other bodies.
	firstBytes, retryBytes int64
}

// NewWait is for a request that can use its bodies one at a time. Downloads that failed before it arrived are repeated.
func (p *Pool) NewWait(arrived time.Time, access objectread.Access) *Wait {
	return &Wait{pool: p, access: access, arrived: arrived}
}

// NewGatheringWait is for a request that needs all its bodies at once. Only one at a time keeps them over several
// attempts, since two could wait for each other's memory.
func (p *Pool) NewGatheringWait() *Wait {
	return &Wait{pool: p, access: objectread.Random, arrived: time.Now(), gathers: true}
}

// Access returns how the request reads. It may be called on nil.
func (w *Wait) Access() objectread.Access {
	if w == nil {
		return objectread.Random
	}
	return w.access
}

// HasWaited reports whether Await has been called. It may be called on nil.
func (w *Wait) HasWaited() bool { return w != nil && !w.deadline.IsZero() }

// Ask starts to download the first reference, and as many of the others as one attempt may. It returns why the first
// cannot be read yet: its failure, or an error for which IsPending is true. It never waits.
func (w *Wait) Ask(references [][]byte) error {
	p := w.pool
	p.mu.Lock()
	defer p.mu.Unlock()

	w.hasAsked = true
	if w.gathers && p.gatherer == nil {
		p.gatherer = w
	}

	added := map[batchKey]*batch{}
	for _, reference := range references {
		w.ask(reference, added)
	}
	for _, b := range added {
		if p.gatherer == w {
			b.hold.ResizeWithin(b.size, p.memory.Size()+maxGatheredBytes)
		}
		p.start(b, w.access)
	}

	p.makeRoom()
	return w.reason(p.bodies[string(references[0])])
}

// ask pins the batch that brings a body, which may be a new one in added.
func (w *Wait) ask(reference []byte, added map[batchKey]*batch) {
	p := w.pool
	known := p.bodies[string(reference)]
	switch {
	case w.hasFailed(known):
		return
	case known != nil && known.err == nil:
		w.pin(known.batch)
		return
	}

	parsed, _ := objectref.Parse(reference) // the download reports a malformed one
	key := batchKey{object: parsed.Object, isRetry: known != nil}
	asked := w.bytesOf(key)
	if *asked > 0 && *asked+parsed.Length > min(maxAttemptBytes, p.memory.Size()) || len(p.bodies) >= maxBodies {
		return
	}

	b := added[key]
	if b == nil {
		b = &batch{batchKey: key, hold: p.memory.NewHold(), done: make(chan struct{})}
		added[key] = b
		w.pin(b)
	}
	one := &body{reference: string(reference), batch: b}
	p.bodies[one.reference] = one
	b.bodies = append(b.bodies, one)
	b.size += parsed.Length
	*asked += parsed.Length
}

func (w *Wait) bytesOf(key batchKey) *int64 {
	if key.isRetry {
		return &w.retryBytes
	}
	return &w.firstBytes
}

func (w *Wait) pin(b *batch) {
	if _, pinned := w.asked[b]; pinned {
		return
	}

	if w.asked == nil {
		w.asked = map[*batch]struct{}{}
	}
	w.asked[b] = struct{}{}
	*w.bytesOf(b.batchKey) += b.size
	b.pins++
}

// hasFailed reports whether the body, which may be nil, has failed since the request arrived.
func (w *Wait) hasFailed(one *body) bool {
	return one != nil && one.err != nil && !one.batch.finishedAt.Before(w.arrived)
}

func (w *Wait) reason(one *body) error {
	switch {
	case w.hasFailed(one):
		return one.err
	case one != nil && (one.err != nil || one.batch.isRetry):
		return ErrRetrying
	case w.pool.isSlow():
		return ErrLate
	default:
		return ErrSoon
	}
}

// Await ends an attempt. It returns when that attempt's downloads have finished, or sooner so that the request can
// look for other messages. It reports false if the request must give up. The caller must hold no lock.
func (w *Wait) Await() bool {
	if w.deadline.IsZero() {
		w.deadline = time.Now().Add(maxWait)
	}
	if time.Now().After(w.deadline) {
		return false
	}

	batches := w.endAttempt()
	if len(batches) == 0 { // the pool is full
		return retry.Sleep(w.pool.ctx, patience) == nil
	}

	timeout := time.After(w.pool.patience)
	for b := range batches {
		select {
		case <-b.done:
		case <-timeout:
			return true
		case <-w.pool.ctx.Done():
			return false
		}
	}
	return true
}

// endAttempt releases the batches that the attempt could use, and returns those that it has asked for.
func (w *Wait) endAttempt() map[*batch]struct{} {
	w.pool.mu.Lock()
	defer w.pool.mu.Unlock()

	if w.pool.gatherer != w {
		w.unpinAwaited()
	}
	asked := w.asked
	w.awaited = slices.AppendSeq(w.awaited, maps.Keys(asked))
	w.asked = nil
	w.firstBytes, w.retryBytes = 0, 0
	return asked
}

func (w *Wait) unpinAwaited() {
	for _, b := range w.awaited {
		b.pins--
	}
	w.awaited = nil
	w.pool.makeRoom()
}

// Close lets the pool drop the request's bodies. It may be called on nil.
func (w *Wait) Close() {
	if w == nil || !w.hasAsked {
		return
	}
	w.endAttempt()

	w.pool.mu.Lock()
	defer w.pool.mu.Unlock()
	w.unpinAwaited()
	if w.pool.gatherer == w {
		w.pool.gatherer = nil
	}
}
