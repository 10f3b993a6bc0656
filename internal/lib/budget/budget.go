// Package budget bounds the bytes that concurrent requests keep in memory.
//
//	hold := pushes.NewHold()
//	defer hold.Release()
//	err := hold.Resize(ctx, size, timeout)
//
// Requests wait in order of arrival, so small ones cannot starve a large one. A request for more than the whole budget
// takes all of it, and so passes alone. Only waiting allocates.
package budget

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Budget is a number of bytes that holds share. It is safe for concurrent use.
type Budget struct {
	size    int64
	waiting atomic.Int64
	// first is a semaphore with one slot, which the longest-waiting request has.
	first chan struct{}

	mu    sync.Mutex // guards what follows
	used  int64
	freed chan struct{}
}

// New returns a budget of size bytes.
func New(size int64) *Budget { return &Budget{size: size, first: make(chan struct{}, 1)} }

// Size returns the bytes of the whole budget.
func (b *Budget) Size() int64 { return b.size }

// Used returns the bytes of all holds.
func (b *Budget) Used() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used
}

// Waiting reports whether a request is waiting for bytes.
func (b *Budget) Waiting() bool { return b.waiting.Load() > 0 }

// Scarce reports whether a request is waiting, or less than a quarter of the budget is free.
func (b *Budget) Scarce() bool { return b.Waiting() || b.Used() > b.size/4*3 }

// Freed returns a channel that is closed the next time that a hold shrinks.
func (b *Budget) Freed() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.freed == nil {
		b.freed = make(chan struct{})
	}
	return b.freed
}

// NewHold returns an empty hold.
func (b *Budget) NewHold() Hold { return Hold{budget: b} }

// Hold is one request's part of a budget. One goroutine at a time may use it, and only one of its copies.
type Hold struct {
	budget *Budget
	size   int64
}

// Size returns the bytes that are held.
func (h *Hold) Size() int64 { return h.size }

// Acquire sets the size of the hold, or returns the error of ctx. It releases the hold before it waits, so growing
// holds cannot deadlock.
func (h *Hold) Acquire(ctx context.Context, size int64) error {
	if h.TryResize(size) {
		return nil
	}

	h.Release()
	return h.wait(ctx, size)
}

// Resize sets the size of the hold, or returns a context error and leaves it unchanged. It keeps its bytes while it
// waits, so only the timeout ends a deadlock between growing holds.
func (h *Hold) Resize(ctx context.Context, size int64, timeout time.Duration) error {
	if h.TryResize(size) {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return h.wait(ctx, size)
}

// TryResize sets the size of the hold if that needs no wait. Shrinking always succeeds.
func (h *Hold) TryResize(size int64) bool {
	size = min(size, h.budget.size)
	if size > h.size && h.budget.Waiting() {
		return false
	}
	return h.ResizeWithin(size, h.budget.size)
}

// ResizeWithin sets the size of the hold unless all holds together would grow beyond limit. It is for callers with an
// admission rule of their own, and ignores both the size of the budget and waiting requests.
func (h *Hold) ResizeWithin(size, limit int64) bool {
	growth := size - h.size
	if growth == 0 {
		return true
	}

	b := h.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if growth > 0 && b.used+growth > limit {
		return false
	}

	h.size = size
	b.used += growth
	if growth < 0 && b.freed != nil {
		close(b.freed)
		b.freed = nil
	}
	return true
}

// Release empties the hold, which may be used again. It does nothing to an empty or zero Hold.
func (h *Hold) Release() { h.ResizeWithin(0, 0) }

func (h *Hold) wait(ctx context.Context, size int64) error {
	b := h.budget
	b.waiting.Add(1)
	defer b.waiting.Add(-1)

	select {
	case b.first <- struct{}{}:
		defer func() { <-b.first }()
	case <-ctx.Done():
		return ctx.Err()
	}

	for ctx.Err() == nil {
		freed := b.Freed()
		if h.ResizeWithin(min(size, b.size), b.size) {
			return nil
		}

		select {
		case <-freed:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}
