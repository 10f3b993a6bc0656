package task

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"waggle/client"
	"waggle/client/internal/steporder"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/lib/retry"
)

// errGivenUp says that the caller's context has ended, but not the run's.
var errGivenUp = errors.New("the caller has given up")

// stepUse is one call of Step or of a wait, from begin to end. It first tries replay. Without a stored outcome it calls
// start, and then ends in a stored outcome, in fail, or in the run's interruption.
type stepUse struct {
	run    *stepRun
	caller context.Context //nolint:containedctx // it lives as long as the call
	// goroutine is the caller's.
	goroutine steporder.Goroutine
	// began is the time of the call, and then that of the start.
	began time.Time
	kind  stepinfo.Kind
	// key is the name with the number of the try. A step is stored under its key, and a wait under its name.
	name, key string
	// history is set by replay.
	history *history
	// replayed is the entry whose outcome the use returns, or nil.
	replayed *entry
	// turn is that of the result, once there is one.
	turn *steporder.Turn
	// flowIDs counts the flows that a step submits.
	flowIDs flowIDs

	// The run's mutex guards what follows.

	// parking is nil unless the use waits for the watcher.
	parking *parking
	// isTaking says that a request may be taking a message for it, so that it cannot be abandoned.
	isTaking bool
	// isLeft says that the handler has returned without it.
	isLeft bool
	// abandoned is the step's outcome if the handler has gone on without it.
	abandoned *StepFailedError
}

// end returns when it is the result's turn to reach the handler.
func (u *stepUse) end() {
	r := u.run
	defer r.inProgress.Done()

	r.mu.Lock()
	u.stopRunning()
	r.mu.Unlock()

	if u.turn != nil {
		u.turn.Await(u.goroutine, nil)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if u.replayed != nil {
		r.position = max(r.position, u.replayed.index+1)
	}
	r.uses--
	r.noteUnwound(u.goroutine)
	r.noteActivity()
}

// stopRunning needs the run's mutex.
func (u *stepUse) stopRunning() {
	r := u.run
	r.running = slices.DeleteFunc(r.running, func(other *stepUse) bool { return other == u })
	if u.kind.IsWait() {
		delete(r.waits.unseen, u.name)
	}
}

// requireWorkflows interrupts the run if the brokers lack a feature, such as "Undo is".
func (u *stepUse) requireWorkflows(feature string) error {
	if u.history.hasWorkflows {
		return nil
	}
	return u.run.interrupt(u.unsupported(feature))
}

func (u *stepUse) unsupported(feature string) error {
	return fmt.Errorf("%s %q: %s %w: upgrade all brokers to 0.8.0 or later, and run `waggle migrate finalize`",
		u.kind, u.name, feature, client.ErrUnsupported)
}

func (u *stepUse) storedName() string {
	if u.kind.IsWait() {
		return u.name
	}
	return u.key
}

func (u *stepUse) errorKey() string {
	if u.kind.IsWait() {
		return withSuffix(u.key, abandonedSuffix)
	}
	return u.key
}

// replay returns the outcome that an earlier run has stored, even if the caller's context has ended.
func (u *stepUse) replay() (_ client.JobStep, found bool, err error) {
	u.history, err = u.run.load()
	if err != nil {
		return client.JobStep{}, false, err
	}
	u.noteAsked()

	if failed := u.history.entries[u.errorKey()]; failed != nil && failed.Kind == stepinfo.KindError {
		u.replayed = failed
		return client.JobStep{}, false, u.replayError(failed)
	}

	stored := u.history.entries[u.storedName()]
	switch {
	case stored == nil:
		return client.JobStep{}, false, nil
	case stored.Kind != u.kind: // a broker would refuse it only after the step has run
		return client.JobStep{}, false, u.run.interrupt(fmt.Errorf(
			"%w: %s %q: the name is stored with the kind %s; choose another name",
			client.ErrConflict, u.kind, u.name, stored.Kind))
	}

	u.turn = stored.turn
	if u.turn != nil {
		u.replayed = stored
	}
	return stored.JobStep, stored.State != stepinfo.Waiting, nil
}

func (u *stepUse) noteAsked() {
	if hasOutcome(u.kind) {
		u.history.order.Asks(u.goroutine)
	}

	u.run.mu.Lock()
	defer u.run.mu.Unlock()
	for _, name := range []string{u.storedName(), u.errorKey(), u.retryName(), u.lateName()} {
		if e := u.history.entries[name]; e != nil {
			e.isAsked = true
		}
	}
}

func (u *stepUse) replayError(stored *entry) error {
	r := u.run
	e := u.restoreError(stored.failure)
	// Until the next step is stored, a crash may have lost other errors of the same context, whose steps run again.
	hasGoneOn := u.history.entries[e.failure.Then] != nil
	handOver := func(string) bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.failures[u.name]++
		e.lacksExpiry = hasGoneOn && e.failure.HadExpired && u.caller.Err() == nil
		r.replayed = append(r.replayed, e)
		return true
	}

	if stored.turn != nil {
		stored.turn.Await(u.goroutine, handOver)
	} else { // the handler saw the end of its context, and not this call's return
		_ = retry.Sleep(u.caller, time.Duration(stored.failure.RanMs)*time.Millisecond+r.grace())
		handOver("")
	}

	if stored.failure.IsPanic {
		panic(e)
	}
	return e
}

// start returns nil if a use without a stored outcome may begin. The handler is then going on, so the pending errors
// have been stored.
func (u *stepUse) start() error {
	if u.history.undoing != nil {
		return u.awaitUnwinding()
	}
	if err := u.checkBranch(); err != nil {
		return err
	}

	var yieldedTo *StepFailedError
	for {
		newest, err := u.tryStart()
		switch {
		case newest == nil:
			return u.failIfGivenUp(err)
		case newest != yieldedTo:
			// The goroutine that has got the error may be about to examine it, or to cancel this use as errgroup does.
			u.history.order.Yield(u.goroutine, time.Now())
			yieldedTo = newest
		default:
			if err := u.run.storeOldestError(u); err != nil {
				return err
			}
		}
	}
}

// checkBranch gives the handler's other goroutines the grace period to repeat what they did in the first run.
func (u *stepUse) checkBranch() error {
	const polls = 20
	r := u.run
	for range polls {
		if u.caller.Err() != nil || r.otherBranch() == nil { // tryStart refuses a use that has been given up
			return nil
		}
		_ = retry.Sleep(r.ctx, r.grace()/polls)
	}

	if err := r.otherBranch(); err != nil && !r.isOver() && r.interrupted() == nil {
		return r.interrupt(err)
	}
	return nil // tryStart refuses the use of an interrupted run
}

// tryStart starts nothing while errors are pending, and then returns the newest.
func (u *stepUse) tryStart() (newest *StepFailedError, _ error) {
	r := u.run
	last := u.history.order.Last()
	r.mu.Lock()
	defer r.mu.Unlock()

	// The others are examined first, because their context may be this use's too, and end meanwhile.
	givenUp := slices.DeleteFunc(slices.Clone(r.running), func(other *stepUse) bool {
		return other.abandoned != nil || other.isTaking || other.caller.Err() == nil
	})
	if err := u.obstacle(); err != nil {
		return nil, err
	}

	for _, other := range givenUp {
		other.abandon(last)
	}
	if len(r.pending) > 0 {
		return r.pending[len(r.pending)-1], nil
	}

	u.began = time.Now()
	r.running = append(r.running, u)
	r.noteEndOfReplay()
	r.noteActivity()
	return nil, nil
}

// obstacle returns why the use cannot go on, or nil. It needs the run's mutex.
func (u *stepUse) obstacle() error {
	isGivenUp := u.caller.Err() != nil // if the run's context is the cause, the refusal has it
	if err := u.run.refusal(u); err != nil {
		return err
	}
	if isGivenUp {
		return errGivenUp
	}
	return nil
}

// failIfGivenUp replaces errGivenUp with the end of the caller's context as the use's outcome.
func (u *stepUse) failIfGivenUp(err error) error {
	if err == errGivenUp { //nolint:errorlint // a step's error would store the question of errors.Is
		return u.fail(u.newError(u.caller.Err()))
	}
	return err
}

// abandon makes the end of its caller's context the outcome of a use in progress. It needs the run's mutex.
func (u *stepUse) abandon(after string) {
	u.abandoned = u.newError(u.caller.Err())
	u.abandoned.failure.After = after
	u.abandoned.failure.WasRunning = true
	u.abandoned.failure.RanMs = u.abandoned.took.Milliseconds()
	u.run.pending = append(u.run.pending, u.abandoned)
}

// keepResult returns nil if the step's result is its outcome, and otherwise the error that is.
func (u *stepUse) keepResult() error {
	r := u.run
	r.mu.Lock()
	defer r.mu.Unlock()

	u.stopRunning()
	if u.abandoned == nil {
		return nil
	}
	r.failures[u.name]++
	return u.abandoned
}

// fail returns the error for the handler when it is that error's turn. It is then pending.
func (u *stepUse) fail(e *StepFailedError) error {
	r := u.run
	if r.isOver() {
		if r.isSuspending() { // a step that is cut off runs again after the wait
			return errSuspending
		}
		return r.interrupt(r.endOfContext(e.matcher.Original()))
	}

	// Steps that the handler has started together with this one must not count as going on after its error.
	u.history.order.Yield(u.goroutine, u.began)

	u.history.order.Add(e.key).Await(u.goroutine, func(after string) bool {
		r.mu.Lock()
		defer r.mu.Unlock()

		u.stopRunning()
		r.failures[u.name]++
		if u.abandoned != nil {
			e = u.abandoned
			return false
		}

		e.failure.After = after
		e.failure.HadExpired = errors.Is(u.caller.Err(), context.DeadlineExceeded)
		r.pending = append(r.pending, e)
		return true
	})
	return e
}

// storeResult returns the stored step, which is an earlier one if another run of the job was faster.
func (u *stepUse) storeResult(request client.StepRequest) (client.JobStep, error) {
	defer u.history.lockStoring()()

	request.Kind = u.kind
	stored, err := u.run.store(u.key, request)
	if err == nil {
		u.turn = u.history.order.Add(u.key)
	}
	return stored, err
}
