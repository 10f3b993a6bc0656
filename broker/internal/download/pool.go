// Package download fetches tiered bodies for transactions, which must not wait for the object store.
//
// A transaction takes the bodies that are in memory from the Pool, and asks its request's Wait for the others. Once the
// transaction has ended, the request waits and then runs again:
//
//	wait := pool.NewWait(time.Now(), objectread.Random)
//	defer wait.Close()
//	for download.IsPending(attempt(wait)) && wait.Await() {
//	}
//
// The bodies stay in memory until that next attempt has ended, so progress depends on no cache. A download outlives its
// requests. Its result is then kept for a few seconds, unless another download needs the memory.
//
// Partition delivery does not read in a transaction. It calls Fetch for a body that is too slow to read under a lease.
package download

import (
	"bytes"
	"container/list"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"waggle/internal/lib/budget"
	"waggle/internal/lib/retry"
	"waggle/internal/storage/objectread"
)

const (
	// patience is the default of SetPatience.
	patience = 250 * time.Millisecond
	// retryPause precedes the download of a body that has failed before.
	retryPause = 100 * time.Millisecond
	// memoryTimeout bounds a download's wait for the pool's memory.
	memoryTimeout = 5 * time.Second
	// keepFor is how long a result that no request waits for is kept.
	keepFor = 5 * time.Second
	// fetchedLifetime replaces keepFor after Fetch, because the next pop may be a long time coming.
	fetchedLifetime = 10 * time.Minute
	// maxDownloadTime bounds a download.
	maxDownloadTime = 5 * time.Minute
	// maxBodies bounds the bodies that are being downloaded, are kept, or have failed.
	maxBodies = 1 << 16
)

var errNoMemory = errors.New("timed out waiting for other downloads; consider a higher --object-memory-bytes")

// Pool holds the downloads of all consumer groups of a broker. It is safe for concurrent use.
type Pool struct {
	patience time.Duration
	ctx      context.Context // ends the downloads
	objects  *objectread.Reader
	spawn    func(func()) bool
	memory   *budget.Budget

	mu sync.Mutex // guards the rest, and all batches and bodies
	// bodies are indexed by their references, which never name other bytes.
	bodies map[string]*body
	// running and finished list the batches, oldest first.
	running, finished list.List
	// demand is the size of all batches, including those that wait for memory.
	demand int64
	// unavailableAt is when a download last found the store unavailable, or zero if one has succeeded since.
	unavailableAt time.Time
	// gatherer is the one Wait that may exceed the memory, or nil.
	gatherer *Wait
}

// batch is one download from one object.
type batch struct {
	batchKey
	bodies []*body
	size   int64
	hold   budget.Hold
	// pins counts the attempts that need the result.
	pins                  int
	startedAt, finishedAt time.Time
	done                  chan struct{}
	element               *list.Element
	// lifetime is how long the result is kept without pins.
	lifetime time.Duration
}

// batchKey keeps an object that hangs, or a body that is damaged, from delaying others.
type batchKey struct {
	object  string
	isRetry bool
}

// body has either data or err once its batch has finished.
type body struct {
	reference string
	batch     *batch
	data      []byte
	err       error
}

// NewPool returns a pool that holds as many bytes as objects.Kept allows, or one larger body. objects may be nil, and
// must have no other pool. spawn starts a goroutine, and reports false once the broker is closed.
func NewPool(ctx context.Context, objects *objectread.Reader, spawn func(func()) bool) *Pool {
	memory := budget.New(maxAttemptBytes)
	if objects != nil {
		memory = objects.Kept()
	}
	return &Pool{
		ctx: ctx, objects: objects, spawn: spawn, memory: memory, bodies: map[string]*body{}, patience: patience,
	}
}

// SetPatience sets how long readable messages wait for tiered ones, and how often a waiting request runs again. Call it
// before the first download.
func (p *Pool) SetPatience(wait time.Duration) { p.patience = wait }

// Fetch waits for the download of one body, which is then kept for a later Resolve. It returns nil or an
// *objectread.Error. The caller must hold no lock.
func (p *Pool) Fetch(reference []byte) error {
	wait := p.NewWait(time.Now(), objectread.Sequential)
	defer wait.Close()
	reason := wait.Ask([][]byte{reference})

	p.mu.Lock()
	one := p.bodies[string(reference)]
	if one != nil {
		one.batch.lifetime = fetchedLifetime
	}
	p.mu.Unlock()
	if one == nil { // the pool is full
		return reason
	}

	select {
	case <-one.batch.done:
		return one.err
	case <-p.ctx.Done():
		return &objectread.Error{Err: p.ctx.Err()}
	}
}

// Resolve replaces a reference with its body if that is in memory, and reports whether it has. It never waits.
func (p *Pool) Resolve(stored *[]byte, access objectread.Access) bool {
	if p.objects.ResolveCached(stored, access) {
		return true
	}

	var data []byte
	p.mu.Lock()
	if found := p.bodies[string(*stored)]; found != nil {
		data = found.data
	}
	p.mu.Unlock()

	if data == nil {
		return false
	}
	*stored = bytes.Clone(data)
	return true
}

// Bytes returns the memory that running downloads and kept bodies have reserved.
func (p *Pool) Bytes() int64 { return p.memory.Used() }

// Trim drops old results that no request waits for. It may be called on nil.
func (p *Pool) Trim(now time.Time) {
	if p == nil {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.evict(func(b *batch) bool { return now.Sub(b.finishedAt) > b.lifetime })
}

// evict drops the finished batches without pins that match, oldest first. The caller holds mu.
func (p *Pool) evict(matches func(*batch) bool) {
	for element := p.finished.Front(); element != nil; {
		b := element.Value.(*batch)
		element = element.Next()
		if b.pins > 0 || !matches(b) {
			continue
		}

		p.finished.Remove(b.element)
		p.demand -= p.demandOf(b)
		b.hold.Release()
		for _, one := range b.bodies {
			if p.bodies[one.reference] == one {
				delete(p.bodies, one.reference)
			}
		}
	}
}

// demandOf counts a batch that exceeds the memory as filling it, so that it does not evict itself.
func (p *Pool) demandOf(b *batch) int64 { return min(b.size, p.memory.Size()) }

// makeRoom drops kept bodies while running downloads lack memory. The caller holds mu.
func (p *Pool) makeRoom() {
	if p.demand <= p.memory.Size() && len(p.bodies) <= maxBodies/2 {
		return
	}
	p.evict(func(b *batch) bool { return p.demand > p.memory.Size() && b.size > 0 || len(p.bodies) > maxBodies/2 })
}

// isSlow reports whether a download has outlasted the patience, or has just failed. The caller holds mu.
func (p *Pool) isSlow() bool {
	if time.Since(p.unavailableAt) < keepFor {
		return true
	}

	oldest := p.running.Front()
	return oldest != nil && time.Since(oldest.Value.(*batch).startedAt) >= p.patience
}

// start begins a download. The caller holds mu.
func (p *Pool) start(b *batch, access objectread.Access) {
	b.startedAt = time.Now()
	b.lifetime = keepFor
	b.element = p.running.PushBack(b)
	p.demand += p.demandOf(b)
	p.spawn(func() { p.run(b, access) }) // if the broker is closed, ctx has ended all waits
}

func (p *Pool) run(b *batch, access objectread.Access) {
	data := make([]*[]byte, len(b.bodies))
	for i, one := range b.bodies {
		data[i] = new([]byte(one.reference))
	}

	if err := p.awaitTurn(b); err != nil {
		failure := &objectread.Error{Object: b.object, Err: err}
		p.finish(b, nil, slices.Repeat([]error{failure}, len(data)))
		return
	}

	ctx, cancel := context.WithTimeout(p.ctx, maxDownloadTime)
	defer cancel()
	p.finish(b, data, p.objects.Resolve(ctx, data, access))
}

func (p *Pool) awaitTurn(b *batch) error {
	if b.isRetry {
		if err := retry.Sleep(p.ctx, retryPause); err != nil {
			return err
		}
	}
	if b.hold.Size() == 0 && b.hold.Resize(p.ctx, b.size, memoryTimeout) != nil {
		return errNoMemory
	}
	return nil
}

// finish publishes the result. failures is nil if there are none.
func (p *Pool) finish(b *batch, data []*[]byte, failures []error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	var kept int64
	for i, one := range b.bodies {
		if failures != nil && failures[i] != nil {
			one.err = failures[i]
			continue
		}
		one.data = *data[i]
		kept += int64(len(one.data))
	}
	p.demand -= p.demandOf(b)
	b.size = kept
	p.demand += p.demandOf(b)
	b.hold.TryResize(min(kept, b.hold.Size()))

	if slices.ContainsFunc(failures, isUnavailable) {
		p.unavailableAt = time.Now()
	} else if kept > 0 {
		p.unavailableAt = time.Time{}
	}

	b.finishedAt = time.Now()
	p.running.Remove(b.element)
	b.element = p.finished.PushBack(b)
	close(b.done)
	p.makeRoom()
}

func isUnavailable(err error) bool {
	failure, ok := errors.AsType[*objectread.Error](err)
	return ok && !failure.Damaged
}
