package task

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"waggle/client"
	"waggle/client/internal/jobrules"
	"waggle/client/internal/steporder"
	"waggle/client/worker"
	"waggle/internal/domain/stepinfo"
)

var (
	errNoHandler = fmt.Errorf("%w: steps and waits need the context of a running handler; "+
		"in a test, run the task with waggletest.NewTasks", client.ErrInvalid)

	// errSuspending unwinds a handler, and errReleased tells the worker that the job needs no ack.
	errSuspending = withCauses(ErrSuspended, worker.Snooze(0))
	errReleased   = withCauses(errSuspending, jobrules.ErrReleased)

	// errLeaseLost ends a run as any other lost lease does.
	errLeaseLost = fmt.Errorf("%w; the job is %w", client.ErrLeaseLost, jobrules.HandBack{})
	// errCancelled is no failure. A broker ends a cancelled job at any negative ack.
	errCancelled = withCauses(worker.ErrJobCancelled, context.Canceled, worker.Snooze(0))
)

// withCauses returns an error that has the text of the first, and matches all.
func withCauses(causes ...error) error { return &interruption{causes: causes} }

type interruption struct{ causes []error }

func (i *interruption) Error() string { return i.causes[0].Error() }

func (i *interruption) Unwrap() []error { return i.causes }

// stepRun is the state of the steps and waits in one run of a handler. Its rule is that the handler never acts on two
// outcomes of one step:
//
//   - A result is stored before the handler gets it.
//   - An error goes to the handler at once, and is pending. It is stored before any further step or wait begins. If the
//     run ends first, the handler has not acted on it, and the next run tries the step again.
//   - Whatever else can go wrong is no outcome, and interrupts the run: a failure to store, a misuse, a limit, a
//     cancellation or the end of the run's context. So does a suspension; see watcher. From then on, new steps and
//     waits return the interruption, and it replaces whatever the handler and its middleware return.
//
// Locks are taken in this order: loading or the history's storing, that of the history's order, and mu.
type stepRun struct {
	job *Delivery
	// ctx is the handler's. Requests use it, so that a step is stored even if its caller has given up.
	ctx    context.Context //nolint:containedctx // it lives as long as the run
	cancel context.CancelCauseFunc

	// stopping is closed when the worker stops. It is nil in a test.
	stopping <-chan struct{}

	// root is nil unless the first use was on the handler's own goroutine.
	root atomic.Pointer[steporder.Root]

	// loading is held while the history is read.
	loading sync.Mutex

	// inProgress counts the uses. It does not grow after an interruption.
	inProgress sync.WaitGroup

	mu sync.Mutex // guards what follows
	// history is nil until the first step or wait.
	history *history
	// asked has the kinds of the uses so far by key, and failures counts the failed uses of each name.
	asked    map[string]stepinfo.Kind
	failures map[string]int
	// uses is the count of inProgress.
	uses int
	// position is the place in the history's read after the last entry whose outcome the handler has got.
	position int
	// patches has the answers of Patched.
	patches map[string]bool
	// running has the uses that have started, until they have a result or the handler has their error.
	running []*stepUse
	// pending has the errors to store, oldest first. replayed has those that the handler has got from earlier runs.
	pending, replayed []*StepFailedError
	waits             waits
	interruption      error
	hasEnded          bool
}

// begin reserves a name in the context's run. The caller must end the use.
func begin(ctx context.Context, kind stepinfo.Kind, name string) (*stepUse, error) {
	job := Current(ctx)
	if job == nil {
		return nil, errNoHandler
	}

	r := &job.steps
	u := &stepUse{
		run: r, caller: ctx, goroutine: r.root.Load().Current(), kind: kind, name: name,
		began: time.Now(), flowIDs: flowIDs{step: name},
	}
	r.mu.Lock()
	defer r.mu.Unlock()

	u.key = keyOfTry(name, r.failures[name]+1)
	if enclosing := enclosingStep(ctx); enclosing != nil && !r.hasEnded {
		problem := fmt.Sprintf("it is inside %s %q; move it to the handler", enclosing.kind, enclosing.name)
		return nil, r.misuse(u, problem)
	}
	if err := r.refusal(u); err != nil {
		r.noteLate(u.goroutine)
		return nil, err
	}
	if err := stepinfo.CheckName("the name of a step or wait", name); err != nil {
		return nil, fmt.Errorf("%w: %w", client.ErrInvalid, err)
	}
	if earlier, isAsked := r.asked[u.key]; isAsked && (kind != stepinfo.KindPatch || kind != earlier) {
		return nil, r.misuse(u, "the name is used twice in one run; in a loop, add the index or an ID to it")
	}

	if r.asked == nil {
		r.asked = map[string]stepinfo.Kind{}
		r.patches = map[string]bool{}
		r.failures = map[string]int{}
	}
	r.asked[u.key] = kind
	r.inProgress.Add(1)
	r.uses++
	r.noteGoroutine(u.goroutine)
	r.noteActivity()
	return u, nil
}

// refusal returns why a use cannot begin, or nil. It needs the mutex.
func (r *stepRun) refusal(u *stepUse) error {
	switch {
	case r.hasEnded:
		return errNoHandler
	case r.lacksOverlap(u):
		return r.setInterruption(u.unsupported("waits that overlap are"))
	case r.interruption == nil && r.isOver():
		return r.setInterruption(r.endOfContext(r.ctx.Err()))
	}
	return r.interruption
}

// misuse needs the mutex.
func (r *stepRun) misuse(u *stepUse, problem string) error {
	return r.setInterruption(worker.DeadLetter(fmt.Errorf("%s %q: %s", u.kind, u.name, problem)))
}

// isOver reports whether the run's context has ended. A step that has passed the deadline on, as to a connection, can
// fail an instant before that.
func (r *stepRun) isOver() bool {
	if deadline, found := r.ctx.Deadline(); found && !time.Now().Before(deadline) {
		<-r.ctx.Done()
	}
	return r.ctx.Err() != nil
}

// endOfContext returns the interruption for an error that has occurred after the run's context has ended.
func (r *stepRun) endOfContext(err error) error {
	cause := context.Cause(r.ctx)
	if errors.Is(cause, worker.ErrJobCancelled) {
		return errCancelled
	}
	if errors.Is(err, cause) {
		return err
	}
	return fmt.Errorf("%w: %w", cause, err)
}

// interrupt returns the run's interruption. The first counts, except that any other replaces a suspension or the
// unwinding for an undo, and that a dead letter replaces a retry.
func (r *stepRun) interrupt(cause error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.setInterruption(cause)
}

// setInterruption is interrupt with the mutex.
func (r *stepRun) setInterruption(cause error) error {
	outranks := isDeadLetter(cause) && !isDeadLetter(r.interruption)
	isUnwinding := errors.Is(r.interruption, errSuspending) || errors.Is(r.interruption, ErrUndoing)
	if r.interruption == nil || isUnwinding || outranks {
		r.interruption = cause
	}
	if r.history != nil {
		r.history.order.Stop()
	}
	return r.interruption
}

func isDeadLetter(err error) bool { return worker.OutcomeOf(err).Status == client.DeadLetter }

func (r *stepRun) interrupted() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.interruption
}

func (r *stepRun) isSuspending() bool { return errors.Is(r.interrupted(), errSuspending) }

// noteReturn keeps the waits that the handler has left behind from suspending the job.
func (r *stepRun) noteReturn(returned error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, u := range r.running {
		u.isLeft = true
		r.noteActivity()
	}
	if returned == nil && r.waits.suspendedFor != nil {
		r.noteLate(steporder.Current())
	}
}

// outcome returns what counts as the handler's error. Before a suspension, it waits for the steps that are running. If
// the job is being undone, it runs the undos with the context.
func (r *stepRun) outcome(ctx context.Context, returned error) error {
	if undoing := r.undoing(); undoing != nil {
		return undoing.finish(ctx, r)
	}
	if r.isSuspending() {
		r.inProgress.Wait()
	}
	if interruption := r.interrupted(); interruption != nil {
		return interruption
	}

	switch {
	case returned == nil:
		return r.otherBranch()
	case errors.Is(returned, errStored): // a retry would get the same error
		return worker.DeadLetter(returned)
	}
	return returned
}

// finish ends the run, suspends the job if it has to wait, and returns the error for the worker.
func (r *stepRun) finish(returned error) error {
	r.mu.Lock()
	r.hasEnded = true
	if r.history != nil {
		r.history.order.Stop()
	}
	r.mu.Unlock()
	r.waits.watching.Wait()

	outcome := r.outcome(r.ctx, returned)
	if !r.isSuspending() {
		return outcome
	}
	if patience := r.patienceForRerun(); patience > 0 {
		return withCauses(outcome, rerunError{patience})
	}

	names := r.waits.suspendedFor
	_, err := persist(r, func(ctx context.Context) (bool, error) {
		return r.job.client.SuspendJob(ctx, r.job.Queue, r.refOf(names[0]), names[1:]...)
	})
	// A renewal finds the lease lost if the broker has already suspended the job.
	if err == nil || errors.Is(err, client.ErrLeaseLost) || r.hasLostLease() {
		return errReleased
	}
	return fmt.Errorf("suspend the job for %q: %w", names[0], err)
}
