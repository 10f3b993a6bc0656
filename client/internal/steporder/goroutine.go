package steporder

import (
	"bytes"
	"reflect"
	"runtime"
	"slices"
	"time"
)

// maxDepth bounds the frames that a Root examines.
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

// Root is the goroutine that calls a handler. Current formats a whole stack trace, which would be most of the cost of a
// replay, so this goroutine is recognized by a return address on its stack.
type Root struct {
	goroutine     Goroutine
	returnAddress uintptr
}

// FindRoot returns nil unless the function is among the callers on this goroutine. The result must not be used by
// other goroutines that are inside the function.
func FindRoot(function any) *Root {
	name := runtime.FuncForPC(reflect.ValueOf(function).Pointer()).Name()
	var callers [maxDepth]uintptr
	for _, address := range callers[:runtime.Callers(0, callers[:])] {
		frame, _ := runtime.CallersFrames([]uintptr{address}).Next()
		if frame.Function == name {
			return &Root{goroutine: Current(), returnAddress: address}
		}
	}
	return nil
}

// Current is the package's Current, but quick on the root. The receiver may be nil.
func (r *Root) Current() Goroutine {
	var callers [maxDepth]uintptr
	if r != nil && slices.Contains(callers[:runtime.Callers(0, callers[:])], r.returnAddress) {
		return r.goroutine
	}
	return Current()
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
