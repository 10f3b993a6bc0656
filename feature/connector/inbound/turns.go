package inbound

import (
	"sync"
	"time"
)

const (
	// sharedTurns is the number of sources that may have a turn at once.
	sharedTurns = 2
	turnWait    = 30 * time.Second
)

// turns limits work that takes many times the size of a body. A source has one turn at most, so that it cannot hold up
// the others.
type turns struct {
	// above is the size up to which a body needs no turn.
	above  int
	shared chan struct{}
	// own maps the name of a source to a chan struct{} with room for one.
	own sync.Map
}

func newTurns(above int) *turns {
	return &turns{above: above, shared: make(chan struct{}, sharedTurns)}
}

func (t *turns) await(source string, size int) (done func(), err error) {
	if size <= t.above {
		return func() {}, nil
	}

	entry, _ := t.own.LoadOrStore(source, make(chan struct{}, 1))
	own, _ := entry.(chan struct{})
	timeout := time.After(turnWait)
	select {
	case own <- struct{}{}:
	case <-timeout:
		return nil, ErrBusy
	}

	select {
	case t.shared <- struct{}{}:
		return func() { <-t.shared; <-own }, nil
	case <-timeout:
		<-own
		return nil, ErrBusy
	}
}

// AwaitDecoding waits until a form or a batch of that size may be decoded, or returns ErrBusy. The caller calls done
// afterwards.
func (l *Lease) AwaitDecoding(size int) (done func(), err error) {
	if l == nil {
		return func() {}, nil
	}
	return l.memory.decoding.await(l.source, size)
}

// AwaitStoring is AwaitDecoding for storing a message, which copies it several times.
func (l *Lease) AwaitStoring(size int) (done func(), err error) {
	if l == nil {
		return func() {}, nil
	}
	return l.memory.storing.await(l.source, size)
}
