package spool

import (
	"container/list"
	"sync"
	"time"
)

// arrivalTimeout bounds how long a push waits for earlier ones. They fail at about the same time, unless one is asking
// for the outcome of its commit.
const arrivalTimeout = 500 * time.Millisecond

// arrivals orders the pushes in progress. An outage fails all that wait for the database at once, and each is spooled
// by its own goroutine, so without it the scheduler would decide their order. The zero value is ready for use.
type arrivals struct {
	mu    sync.Mutex // guards order and its elements
	order list.List  // of *arrival, oldest first
}

// arrival is the position of one push.
type arrival struct {
	among   *arrivals
	element *list.Element // nil once the push has left
	// first is closed when all earlier pushes have left. It is nil unless the push waits for that.
	first chan struct{}
}

// join gives a push the last position. The caller must call leave.
func (a *arrivals) join() *arrival {
	push := &arrival{among: a}

	a.mu.Lock()
	defer a.mu.Unlock()
	push.element = a.order.PushBack(push)
	return push
}

// awaitEarlier returns when all earlier pushes have left, or after arrivalTimeout.
func (p *arrival) awaitEarlier() {
	p.among.mu.Lock()
	if p.among.order.Front() == p.element {
		p.among.mu.Unlock()
		return
	}
	first := make(chan struct{})
	p.first = first
	p.among.mu.Unlock()

	select {
	case <-first:
	case <-time.After(arrivalTimeout):
	}
}

// leave lets later pushes proceed. It may be called more than once.
func (p *arrival) leave() {
	p.among.mu.Lock()
	defer p.among.mu.Unlock()
	if p.element == nil {
		return
	}
	p.among.order.Remove(p.element)
	p.element = nil

	front := p.among.order.Front()
	if front == nil {
		return
	}
	if next := front.Value.(*arrival); next.first != nil {
		close(next.first)
		next.first = nil
	}
}
