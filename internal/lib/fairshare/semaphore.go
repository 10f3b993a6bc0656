package fairshare

import (
	"context"
	"sync"
)

// Semaphore gives its slots to the waiting tenants in turn, and within a tenant to its credentials in turn.
type Semaphore struct {
	mu      sync.Mutex // guards the rest
	free    int
	waiting line[chan struct{}]
}

// NewSemaphore returns a semaphore with that many slots.
func NewSemaphore(slots int) *Semaphore { return &Semaphore{free: slots} }

// Acquire takes a slot, or returns the error of ctx.
func (s *Semaphore) Acquire(ctx context.Context, caller Caller) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.free > 0 {
		s.free--
		return nil
	}

	granted := make(chan struct{})
	path := []string{string(caller.Tenant[:]), caller.Credential}
	s.waiting.push(granted, path...)
	if !awaitUnlocked(ctx, &s.mu, granted) {
		s.waiting.remove(granted, path...)
		return ctx.Err()
	}
	return nil
}

// Release returns a slot.
func (s *Semaphore) Release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting.size == 0 {
		s.free++
		return
	}
	close(s.waiting.pop())
}

// awaitUnlocked releases mu until the channel is closed or ctx ends. It reports whether the channel is closed.
func awaitUnlocked(ctx context.Context, mu *sync.Mutex, closed <-chan struct{}) bool {
	mu.Unlock()
	select {
	case <-closed:
	case <-ctx.Done():
	}
	mu.Lock()

	select {
	case <-closed:
		return true
	default:
		return false
	}
}
