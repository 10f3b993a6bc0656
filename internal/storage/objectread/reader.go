// Package objectread is the one place that turns references into segment bodies.
//
//	failures := reader.Resolve(ctx, []*[]byte{&first.Body, &second.Body}, objectread.Sequential)
//
// Objects are read and cached in pages. One request fetches a range of absent pages, and each page serves all reads
// that wait for it as soon as it has arrived. A download outlives the read that started it, so a caller that stops
// waiting finds the pages on its next attempt.
//
// Half of the memory is for cached pages, including read-ahead. A quarter is for the bodies of waiting reads, and for
// uploads. The last quarter is for bodies that are kept for a later attempt. Any other body that has been returned is
// the caller's, like one from the database.
package objectread

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"waggle/internal/lib/budget"
	"waggle/internal/storage/objectref"
	"waggle/internal/storage/objectstore"
)

// DefaultMemory is the default of Config.MemoryBytes.
const DefaultMemory = 256 << 20

// Access says how a caller goes through a partition.
type Access int

const (
	// Random reads only what is asked for.
	Random Access = iota
	// Sequential also reads ahead.
	Sequential
)

// Config configures a Reader.
type Config struct {
	// Store holds the objects.
	Store objectstore.Store
	// MemoryBytes bounds uploads, downloads and read-ahead together. Zero selects DefaultMemory.
	MemoryBytes int64
	// Registerer receives the metrics. It may be nil.
	Registerer prometheus.Registerer
}

// Reader resolves references. It is safe for concurrent use. A nil Reader stands for a broker without a store, where
// every reference fails as unavailable.
type Reader struct {
	store     objectstore.Store
	transfers *budget.Budget
	kept      *budget.Budget
	metrics   metrics
	// slots is the semaphore of requests to the store.
	slots chan struct{}

	ctx       context.Context // ends the downloads
	stop      context.CancelFunc
	downloads sync.WaitGroup

	mu    sync.Mutex // guards the cache, its pages, and the reads that wait for them
	cache cache
}

// New returns a reader, which must be closed.
func New(config Config) *Reader {
	memory := config.MemoryBytes
	if memory <= 0 {
		memory = DefaultMemory
	}
	requests := min(max(memory/8/pageSize, 1), maxRequests)

	r := &Reader{store: config.Store, slots: make(chan struct{}, requests)}
	r.transfers = budget.New(memory / 4)
	r.kept = budget.New(memory / 4)
	r.cache.pages = map[pageKey]*page{}
	r.cache.capacity = memory/2/pageSize - requests // each request also has the page that it is receiving
	r.ctx, r.stop = context.WithCancel(context.Background())
	r.metrics = newMetrics(config.Registerer, r)
	return r
}

// Close ends all downloads and waits for them.
func (r *Reader) Close() {
	if r == nil {
		return
	}

	r.mu.Lock()
	r.stop()
	r.mu.Unlock()
	r.downloads.Wait()
}

// Store returns the store, or nil if there is none.
func (r *Reader) Store() objectstore.Store {
	if r == nil {
		return nil
	}
	return r.store
}

// Transfers returns the budget from which uploads take their memory. Do not call Resolve while holding part of it.
func (r *Reader) Transfers() *budget.Budget { return r.transfers }

// Kept returns the budget for bodies that are kept for a later attempt. Its holders may call Resolve.
func (r *Reader) Kept() *budget.Budget { return r.kept }

// MemoryUsed returns the bytes that count toward Config.MemoryBytes.
func (r *Reader) MemoryUsed() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.transfers.Used() + r.kept.Used() + (r.cache.reserved+int64(len(r.slots)))*pageSize
}

// Resolve replaces each reference among bodies with the body that it names, and leaves other bodies as they are. The
// result decodes with the format of the reference's row.
//
// It returns nil if all were resolved. Otherwise the result has an *Error at the index of each body that is still a
// reference. It waits for the store, so the caller must hold no lane, row lock or transaction.
func (r *Reader) Resolve(ctx context.Context, bodies []*[]byte, access Access) []error {
	reads := parse(bodies)
	if len(reads) == 0 {
		return nil
	}

	if r == nil {
		failAll(unfinished(reads), errNoStore)
	} else {
		r.fetch(ctx, reads, access)
		r.fetch(ctx, reopenMismatched(reads), Random) // the cache may hold pages from before a repair
		r.metrics.countFailures(reads)
	}

	var failures []error
	for _, read := range reads {
		if read.err == nil {
			*bodies[read.index] = read.body
			continue
		}
		if failures == nil {
			failures = make([]error, len(bodies))
		}
		failures[read.index] = read.failure()
	}
	return failures
}

// ResolveOne is Resolve for a single body.
func (r *Reader) ResolveOne(ctx context.Context, body *[]byte, access Access) error {
	if failures := r.Resolve(ctx, []*[]byte{body}, access); failures != nil {
		return failures[0]
	}
	return nil
}

// ResolveCached reports whether body is no reference, or has been replaced from memory. It never waits, so it may be
// called under a lock. A body that Resolve has returned need not be cached.
func (r *Reader) ResolveCached(body *[]byte, access Access) bool {
	if !objectref.Is(*body) {
		return true
	}

	read := parse([]*[]byte{body})[0]
	if r == nil || read.err != nil || !r.copyCached(read, access) || !r.verify(read) {
		return false
	}
	*body = read.body
	return true
}

// fetch gives each unfinished read its verified body or an error.
func (r *Reader) fetch(ctx context.Context, reads []*read, access Access) {
	reads = unfinished(reads)
	var absent []*read
	for _, read := range reads {
		if !r.copyCached(read, access) {
			absent = append(absent, read)
		}
	}

	for len(absent) > 0 {
		count, size := fitting(absent, r.transfers.Size())
		r.await(ctx, absent[:count], size, access)
		absent = absent[count:]
	}

	for _, read := range reads {
		if read.err == nil && !r.verify(read) {
			read.err = errMismatch
		}
	}
}

// copyCached fills a read if all its pages have arrived.
func (r *Reader) copyCached(one *read, access Access) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	for key := range one.pages() {
		if p := r.cache.pages[key]; p == nil || !p.arrived {
			return false
		}
	}
	one.body = make([]byte, one.Length)
	r.request([]*read{one}, access)
	return true
}

// await downloads the pages of reads, whose bodies have size bytes together.
func (r *Reader) await(ctx context.Context, reads []*read, size int64, access Access) {
	hold := r.transfers.NewHold()
	defer hold.Release()
	if hold.Resize(ctx, size, queueTimeout) != nil {
		failAll(reads, cmp.Or(ctx.Err(), errBusy))
		return
	}

	for _, read := range reads {
		read.body = make([]byte, read.Length)
	}
	r.mu.Lock()
	r.request(reads, access)
	r.mu.Unlock()

	for _, read := range reads {
		select {
		case <-read.done:
		case <-ctx.Done():
			r.mu.Lock()
			read.abandon(ctx.Err())
			r.mu.Unlock()
		}
	}
}

// verify checks a filled read, and evicts the pages of a wrong body.
func (r *Reader) verify(one *read) bool {
	if one.Matches(one.body[:one.copied]) {
		return true
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	for key := range one.pages() {
		if p := r.cache.pages[key]; p != nil && p.arrived {
			r.cache.remove(p)
		}
	}
	return false
}

// reopenMismatched returns the reads that got wrong bytes, ready for another attempt.
func reopenMismatched(reads []*read) []*read {
	var reopened []*read
	for i, old := range reads {
		if errors.Is(old.err, errMismatch) {
			reads[i] = newRead(old.index, old.Reference)
			reopened = append(reopened, reads[i])
		}
	}
	return reopened
}

// queueTimeout bounds a wait for memory, or for a request slot.
const queueTimeout = 5 * time.Second
