package steporder

import (
	"bytes"
	"reflect"
	"runtime"
	"time"
)

// maxDepth bounds the frames that IsInside examines.
const maxDepth = 128

// Goroutine names a goroutine.
type Goroutine string

// Current returns the start of a stack trace, such as "goroutine 7 ". Go has no other way to name the caller's.
func Current() Goroutine {
	var buffer [32]byte
	trace := buffer[:runtime.Stack(buffer[:], false)]
	name, _, _ := bytes.Cut(trace, []byte("["))
	return Goroutine(name)
}

// IsInside reports whether the function is among the callers on this goroutine.
func IsInside(function any) bool {
	name := runtime.FuncForPC(reflect.ValueOf(function).Pointer()).Name()
	callers := make([]uintptr, maxDepth)
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers)])
	for {
		frame, more := frames.Next()
		if frame.Function == name || !more {
			return frame.Function == name
		}
	}
}

// Branch makes the calling goroutine a branch of its parent's race, until it calls leave. After a branch has got an
// outcome, the next turn waits until it asks for another or leaves, for up to the grace period.
func (o *Order) Branch(parent Goroutine) (leave func()) {
	branch := Current()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.parents[branch] = parent

	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()

		delete(o.parents, branch)
		if o.last.goroutine == branch {
			o.handTo(parent, o.last.name)
		}
	}
}

// Asks notes that a goroutine asks for an outcome, and so has reacted to those it has got.
func (o *Order) Asks(goroutine Goroutine) {
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.continuesLast(goroutine) {
		o.last.noteReaction()
	}
}

// continuesLast reports whether the goroutine has got the last outcome, or is a branch of the one that has.
func (o *Order) continuesLast(goroutine Goroutine) bool {
	parent, isBranch := o.parents[goroutine]
	return goroutine == o.last.goroutine || isBranch && parent == o.last.goroutine
}

func (o *Order) handTo(goroutine Goroutine, name string) {
	o.last.noteReaction()
	o.last = handover{name: name, goroutine: goroutine, at: time.Now()}
	if _, isBranch := o.parents[goroutine]; isBranch {
		o.last.reacted = make(chan struct{})
	}
}

func (h *handover) noteReaction() {
	if h.reacted != nil && !h.hasReacted {
		h.hasReacted = true
		close(h.reacted)
	}
}
