// Package memory bounds the bytes that Kafka connections hold for their requests, and recycles their buffers.
//
// A connection's first Allowance bytes are its own, so small requests never wait for other connections. The rest comes
// from a shared Budget. A large request pays for its bytes as they arrive, so announcing one costs other clients
// nothing. Half-read requests could then exhaust the budget and wait for each other. To prevent that, one request at a
// time may overdraw it.
//
// The total is at most the budget, one request, and an allowance for each connection.
package memory

import (
	"context"
	"math"
	"sync"

	"waggle/internal/lib/budget"
)

// Allowance is the number of bytes that each Account may hold without using the budget.
const Allowance = 64 << 10

// Budget is the memory that all connections share. It is safe for concurrent use.
type Budget struct {
	shared *budget.Budget
	// overdraft is a semaphore with one slot. Waiting requests get it in order of arrival.
	overdraft chan struct{}

	mu sync.Mutex // guards what follows, and the counters of accounts and holds
	// overdrawn is the hold that has the overdraft, or nil.
	overdrawn *Hold
}

// NewBudget returns a budget of limit bytes.
func NewBudget(limit int) *Budget {
	return &Budget{shared: budget.New(int64(limit)), overdraft: make(chan struct{}, 1)}
}

// Used returns the bytes that accounts hold beyond their allowances.
func (b *Budget) Used() int { return int(b.shared.Used()) }

// Scarce reports whether the budget is nearly used up.
func (b *Budget) Scarce() bool { return b.shared.Scarce() }

// NewAccount returns the account of a new connection.
func (b *Budget) NewAccount() *Account { return &Account{budget: b, shared: b.shared.NewHold()} }

// Account is the memory of one connection.
type Account struct {
	budget *Budget
	held   int
	// shared covers what is held beyond the allowance.
	shared budget.Hold
}

// Held returns the bytes of all holds of the account.
func (a *Account) Held() int {
	a.budget.mu.Lock()
	defer a.budget.mu.Unlock()
	return a.held
}

// NewHold returns an empty hold for a request. The caller must release it.
func (a *Account) NewHold() Hold { return Hold{account: a} }

// Hold is the memory of one request. One goroutine at a time may use it, and it must not be copied once in use.
type Hold struct {
	account *Account
	size    int
}

// Reserve sets the size of the hold for bytes that may never arrive. It does not wait, and it fails if more than half
// of the budget would be in use.
func (h *Hold) Reserve(size int) bool {
	b := h.account.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	return h.resizeWithin(size, b.shared.Size()/2)
}

// Resize sets the size of the hold. Growing may wait for memory until ctx ends.
func (h *Hold) Resize(ctx context.Context, size int) error {
	for {
		freed := h.tryResize(size)
		if freed == nil {
			return nil
		}

		select {
		case <-freed:
		case h.account.budget.overdraft <- struct{}{}:
			h.overdraw(size)
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// overdraw grows the hold beyond the limit. The caller must have taken the overdraft.
func (h *Hold) overdraw(size int) {
	b := h.account.budget
	b.mu.Lock()
	defer b.mu.Unlock()

	b.overdrawn = h
	h.resizeWithin(size, b.shared.Size())
}

// Release returns all bytes of the hold.
func (h *Hold) Release() { h.tryResize(0) }

// tryResize returns nil on success, and otherwise a channel that closes when another attempt may succeed.
func (h *Hold) tryResize(size int) <-chan struct{} {
	b := h.account.budget
	b.mu.Lock()
	defer b.mu.Unlock()

	if h.resizeWithin(size, b.shared.Size()) {
		return nil
	}
	return b.shared.Freed()
}

// resizeWithin fails if the hold would grow the budget's use beyond limit. The budget must be locked.
func (h *Hold) resizeWithin(size int, limit int64) bool {
	account, b := h.account, h.account.budget
	if b.overdrawn == h {
		limit = math.MaxInt64
	}
	held := account.held + size - h.size
	if !account.shared.ResizeWithin(int64(max(held-Allowance, 0)), limit) {
		return false
	}

	h.size = size
	account.held = held

	// Any hold can end the overdraft, because the one that has it may be a long poll.
	if b.overdrawn != nil && (b.overdrawn.size == 0 || b.shared.Used() <= b.shared.Size()) {
		b.overdrawn = nil
		<-b.overdraft
	}
	return true
}
