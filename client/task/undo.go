package task

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"waggle/client"
	"waggle/client/internal/jobrules"
	"waggle/client/worker"
	"waggle/internal/domain/stepinfo"
)

const (
	codeUndoing = "job_undoing"
	// lateSuffix ends the name of a result that came after its step was abandoned. It is stored only for its undo.
	lateSuffix = "#late"
)

// ErrUndoing matches the error of steps and waits in a run that only collects the functions of [Undo]. The handler
// should return it, but whatever it returns is ignored. Middleware gets the error from next once the last undo is done
// and the job has ended, as a dead letter or as cancelled.
var ErrUndoing = errors.New("the job has failed or been cancelled, and its steps are being undone")

// errUndone tells the worker that the job needs no ack.
var errUndone = withCauses(ErrUndoing, jobrules.ErrReleased)

// undoFunc takes the stored result of its step.
type undoFunc func(context.Context, json.RawMessage) error

// Undo gives a step a function that takes its effect back. When the job fails for good or is cancelled, the undos of
// its finished steps run with their results, latest first. The job ends afterwards.
//
//	charge, err := task.Step(ctx, "charge", pay, task.Undo(refund))
//
// To find these functions, the handler runs again as far as the last such step; see [ErrUndoing]. Each undo is stored
// when it is done, and retried like the task. One that fails for good is named in a dead letter, and the others still
// run. An undo must not use steps or waits. A step that has failed is not undone, but one that succeeds after it was
// abandoned is.
func Undo[R any](undo func(ctx context.Context, result R) error) StepOption[R] {
	call := func(ctx context.Context, stored json.RawMessage) error {
		result, err := decodeWhole[R](stored)
		if err != nil {
			return worker.DeadLetter(err)
		}
		return undo(ctx, result)
	}

	return func(o *stepOptions) {
		if undo != nil {
			o.undo = call
		}
	}
}

// undoing is the state of a run that undoes its job. The handler gets the stored outcomes, and nothing new begins.
type undoing struct {
	// names are the steps to undo, latest first.
	names []string
	// collected has the undos that the handler has come to. The run's mutex guards it.
	collected map[string]func(context.Context) error

	once    sync.Once
	outcome error
}

func (r *stepRun) readUndoing() (*history, error) {
	stored, err := outlast(r.ctx, func() (client.JobUndoing, error) {
		return r.job.client.ReadUndoing(r.ctx, r.job.Queue, r.job.IdempotencyKey)
	})
	if err != nil {
		return nil, err
	}

	h := newHistory(client.StepList{Steps: stored.Steps, Workflows: true}, r.grace())
	h.undoing = &undoing{names: stored.Undos, collected: map[string]func(context.Context) error{}}
	return h, nil
}

// undoing returns nil unless the run has read that its job is being undone.
func (r *stepRun) undoing() *undoing {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.history == nil {
		return nil
	}
	return r.history.undoing
}

func (u *stepUse) lateName() string { return withSuffix(u.key, lateSuffix) }

// storeLate stores the result of a step that the handler has gone on without.
func (u *stepUse) storeLate(request client.StepRequest) {
	defer u.history.lockStoring()()

	request.Kind = u.kind
	_, _ = u.run.store(u.lateName(), request) // a failure interrupts the run
}

// collectUndos keeps the undo of a stored step if that is to be undone. With the job's last one it interrupts the run,
// before the handler can come to what has made the job fail.
func (u *stepUse) collectUndos(undo undoFunc) error {
	if undo == nil || u.history == nil || u.history.undoing == nil {
		return nil
	}
	u.run.mu.Lock()
	defer u.run.mu.Unlock()

	state := u.history.undoing
	for _, name := range []string{u.key, u.lateName()} {
		if stored := u.history.entries[name]; stored != nil && slices.Contains(state.names, name) {
			state.collected[name] = func(ctx context.Context) error { return undo(ctx, stored.Value) }
		}
	}
	if len(state.collected) < len(state.names) {
		return nil
	}
	return u.run.setInterruption(ErrUndoing)
}

// awaitUnwinding holds a use without a stored outcome, so that the handler's other goroutines can come to their undos.
func (u *stepUse) awaitUnwinding() error {
	u.run.mu.Lock()
	u.run.running = append(u.run.running, u)
	u.run.mu.Unlock()

	return u.failIfGivenUp(u.park(u.name))
}

// finish runs the undos at its first call, and returns the error for the worker.
func (s *undoing) finish(ctx context.Context, r *stepRun) error {
	s.once.Do(func() {
		r.mu.Lock()
		r.interruption = nil // what the replay has run into does not count
		_ = r.setInterruption(ErrUndoing)
		r.mu.Unlock()

		s.outcome = s.undoAll(ctx, r)
	})
	return s.outcome
}

func (s *undoing) undoAll(ctx context.Context, r *stepRun) error {
	for i, name := range s.names {
		// A timeout would count against an undo that has not had its time, so the next run continues.
		if i > 0 && (r.isOver() || r.spareTime() <= 0) {
			return worker.Snooze(0)
		}
		if r.isOver() {
			return r.endOfContext(r.ctx.Err())
		}

		began := time.Now()
		if err := s.call(ctx, r, name); err != nil {
			return fmt.Errorf("undo step %q: %w", name, err)
		}

		request := client.UndoRequest{StepRef: r.refOf(name), DurationMs: time.Since(began).Milliseconds()}
		pending, err := persist(r, func(ctx context.Context) (int, error) {
			return r.job.client.StoreUndo(ctx, r.job.Queue, request)
		})
		if err != nil {
			return r.interruptAfter(fmt.Errorf("store the undo of step %q: %w", name, err))
		}
		if pending == 0 {
			return errUndone
		}
	}
	return errors.New("the job has further undos than this run has read")
}

func (s *undoing) call(ctx context.Context, r *stepRun, name string) (err error) {
	defer catchPanic(&err)

	r.mu.Lock()
	undo := s.collected[name]
	r.mu.Unlock()
	if undo == nil {
		return errors.New("the handler has not come to this step with task.Undo; " +
			"keep the step and its undo until the jobs that have stored it have ended")
	}

	use := &stepUse{run: r, kind: stepinfo.KindUndo, name: name, flowIDs: flowIDs{step: name + "#undo"}}
	err = undo(context.WithValue(ctx, enclosingStepKey{}, use))
	if misuse := r.interrupted(); isDeadLetter(misuse) {
		return misuse
	}
	return err
}
