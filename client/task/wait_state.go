package task

import (
	"errors"
	"slices"
	"sync"
	"time"

	"waggle/client/internal/steporder"
	"waggle/internal/domain/stepinfo"
)

// Go cannot tell that a goroutine is about to begin a wait. So a handler with several goroutines is suspended only
// after it has been quiet for a while. If one comes later all the same, the job is not suspended: the handler runs once
// more, with enough patience for that goroutine.
const (
	patience    = 50 * time.Millisecond
	maxPatience = 5 * time.Second
)

// A run that would be costly to replay lingers for a message, for lingerFactor times what its own replay took.
const (
	lingerFactor         = 20
	minLinger, maxLinger = 50 * time.Millisecond, time.Second
)

// rerunError asks the dispatcher to run the handler again in the same delivery.
type rerunError struct{ patience time.Duration }

func (rerunError) Error() string { return "a goroutine of the handler has come too late for this run" }

// waits is the part of a stepRun that decides on its suspension. The run's mutex guards it.
type waits struct {
	// unseen has the stored waits that have no outcome in this run yet, and have not been abandoned.
	unseen map[string]bool

	// changed is nil until the watcher has started. watching ends with it.
	changed  chan struct{}
	watching sync.WaitGroup
	// activity counts the changes of the uses, the last of which was at activeAt. parkings counts the calls of park.
	activity, parkings int
	activeAt           time.Time

	// first is the goroutine of the first use. isConcurrent says that a use was not on the handler's own.
	first        steporder.Goroutine
	isConcurrent bool
	// replayTook is 0 until the first use without a stored outcome has started.
	replayBegan time.Time
	replayTook  time.Duration

	// suspendedFor has the waits of the suspension, and quietSince is the last activity before it.
	suspendedFor []string
	quietSince   time.Time
	// unwound has the goroutines that have got ErrSuspended. lateBy is how long after quietSince another one came.
	unwound map[steporder.Goroutine]bool
	lateBy  time.Duration
	// rerunPatience is 0 in the first run of a delivery.
	rerunPatience time.Duration
}

// waitState is what the watcher knows of a run at one moment.
type waitState struct {
	// names are those of the parked waits.
	names              []string
	activity, parkings int
	// isIdle says that nothing else is in progress. The job is then suspended at idleUntil.
	isIdle    bool
	idleUntil time.Time
	// needsLook says that one of the waits could end the run's step or its lingering.
	needsLook bool
}

// The methods up to suspendFor need the run's mutex.

func (r *stepRun) noteActivity() {
	r.waits.activity++
	r.waits.activeAt = time.Now()
	select {
	case r.waits.changed <- struct{}{}:
	default:
	}
}

// noteGoroutine must be called on that goroutine.
func (r *stepRun) noteGoroutine(goroutine steporder.Goroutine) {
	w := &r.waits
	if w.first == "" {
		w.first = goroutine
		root := steporder.FindRoot((*dispatcher).run)
		r.root.Store(root)
		w.isConcurrent = root == nil
	}
	if goroutine != w.first {
		w.isConcurrent = true
	}
}

func (r *stepRun) noteEndOfReplay() {
	if r.waits.replayTook == 0 {
		r.waits.replayTook = time.Since(r.waits.replayBegan)
	}
}

func (r *stepRun) noteUnwound(goroutine steporder.Goroutine) {
	if errors.Is(r.interruption, errSuspending) {
		r.waits.unwound[goroutine] = true
	}
}

// noteLate records a goroutine that goes on during the suspension, unless it reacts to its own ErrSuspended.
func (r *stepRun) noteLate(goroutine steporder.Goroutine) {
	if errors.Is(r.interruption, errSuspending) && !r.waits.unwound[goroutine] {
		r.waits.lateBy = max(time.Since(r.waits.quietSince), time.Nanosecond)
	}
	r.noteUnwound(goroutine)
}

func (r *stepRun) suspendFor(names []string) {
	if r.interruption != nil {
		return
	}

	r.waits.suspendedFor = names
	r.waits.quietSince = r.waits.activeAt
	r.waits.unwound = map[steporder.Goroutine]bool{}
	_ = r.setInterruption(errSuspending) // the parked uses return it
}

// patienceForRerun returns 0 unless the handler is to run again instead of being suspended.
func (r *stepRun) patienceForRerun() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()

	w := &r.waits
	if w.lateBy == 0 || w.rerunPatience > 0 || !r.history.hasWorkflows {
		return 0
	}
	needed := min(patience+2*w.lateBy, maxPatience)
	if r.spareTime() < needed {
		return 0
	}
	return needed
}

// spareTime returns for how long the run may do what a later one can too: until half of the task's timeout is used, and
// not while the worker stops.
func (r *stepRun) spareTime() time.Duration {
	select {
	case <-r.stopping:
		return 0
	default:
	}

	deadline, _ := r.ctx.Deadline() // every task has a timeout
	return time.Until(deadline) - r.job.definition.rules.Timeout/2
}

func (r *stepRun) waitState() waitState {
	r.mu.Lock()
	defer r.mu.Unlock()

	s := waitState{activity: r.waits.activity, parkings: r.waits.parkings}
	var parked int
	var awaitsMessage, runsStep, pollsWait bool
	for _, u := range r.running {
		switch {
		case u.parking == nil:
			runsStep = runsStep || !u.kind.IsWait()
			pollsWait = pollsWait || u.kind.IsWait()
		case u.caller.Err() != nil: // it is about to fail
		case u.isLeft:
			parked++
		default:
			parked++
			s.names = append(s.names, u.parking.name)
			awaitsMessage = awaitsMessage || u.kind == stepinfo.KindReceive
		}
	}
	if len(s.names) == 0 {
		return s
	}

	var linger time.Duration
	if awaitsMessage {
		linger = r.linger()
	}
	s.isIdle = parked == r.uses
	s.idleUntil = r.waits.activeAt.Add(max(r.patience(), linger))
	s.needsLook = r.history.undoing == nil && (runsStep && !pollsWait || s.isIdle && linger > 0)
	slices.Sort(s.names)
	return s
}

// patience needs the mutex.
func (r *stepRun) patience() time.Duration {
	switch {
	case r.history.undoing != nil: // an undo is missing, which a goroutine may still come to
		return r.grace()
	case r.waits.rerunPatience > 0:
		return r.waits.rerunPatience
	case r.waits.isConcurrent:
		return patience
	}
	return 0
}

// linger needs the mutex.
func (r *stepRun) linger() time.Duration {
	spare := r.spareTime()
	linger := min(lingerFactor*r.waits.replayTook, maxLinger, time.Since(r.waits.activeAt)+spare)
	if linger < minLinger || spare <= 0 || r.inTest() {
		return 0
	}
	return linger
}
