package task

import (
	"context"
	"errors"
	"fmt"
	"time"

	"waggle/client"
	"waggle/client/internal/taskjson"
	"waggle/client/worker"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
)

// MaxWait is the longest sleep or wait: 90 days.
const MaxWait = stepinfo.MaxWait

var (
	// ErrSuspended matches the error of [Sleep], [WaitFor], [Receive] and [Run] if the job has to wait, and that of a
	// [Step] before a distant repeat. The handler should return it. The job then holds no worker, limit or key, and
	// uses no attempt. When a wait has ended, the handler runs again from its beginning, and its steps and waits return
	// what is stored.
	//
	// Waits may overlap with each other and with steps, on goroutines of their own, as in an errgroup or a [Race]. They
	// block while a step runs, and the job is suspended only when all that is left are waits. A wait whose context ends
	// is abandoned: its error is a [*StepFailedError], and it no longer holds the job. Nor do the waits of a handler
	// that has returned. Keep slow work in steps: a goroutine that is busy with anything else may be taken for idle.
	//
	// From that error on, every new step or wait returns it too, and the job is suspended whatever the handler returns.
	// Middleware gets the error from next; worker.OutcomeOf gives it the status of a snooze.
	ErrSuspended = errors.New("the job is being suspended; return this error from the handler")

	// ErrSignalTimeout matches the error of [WaitFor] and [Receive] if nothing was sent in time. If the handler returns
	// that error, the job is dead-lettered, because a retry would get the same outcome.
	ErrSignalTimeout = errors.New("the signal was not sent before the timeout")
)

// Sleep suspends the handler's job for up to [MaxWait]; see [ErrSuspended]. The first call with a name fixes the time
// of waking, and a negative duration counts as 0. The name follows the rules of [Step].
func Sleep(ctx context.Context, name string, duration time.Duration) error {
	use, err := beginWait(ctx, stepinfo.KindSleep, name, duration)
	if err != nil {
		return err
	}
	defer use.end()

	_, err = use.await(waitRequest(duration), nil)
	return err
}

// WaitOption configures [WaitFor].
type WaitOption func(*waitOptions)

type waitOptions struct{ name string }

// WaitName gives a wait another name than its signal's, so that a job can wait for the signal again after a timeout.
func WaitName(name string) WaitOption { return func(o *waitOptions) { o.name = name } }

// WaitFor returns the value of the app's signal with this name, and suspends the handler's job until it is sent; see
// [App.Signal] and [ErrSuspended]. Without [WaitName], it also names the wait, under the rules of [Step].
//
// The first call fixes the deadline. The timeout is at most [MaxWait], and with 0 or less only a signal that has been
// sent already counts. A wait has one outcome for good: the value, or an error that matches [ErrSignalTimeout]. The
// error for a value that does not fit V dead-letters the job, too, if the handler returns it.
func WaitFor[V any](
	ctx context.Context, signal string, timeout time.Duration, options ...WaitOption,
) (value V, err error) {
	o := waitOptions{name: signal}
	for _, option := range options {
		option(&o)
	}
	request := waitRequest(timeout)
	if o.name != signal {
		if err := stepinfo.CheckName("a signal's name", signal); err != nil {
			return value, fmt.Errorf("%w: %w", client.ErrInvalid, err)
		}
		request.Signal = signal
	}

	use, err := beginWait(ctx, stepinfo.KindSignal, o.name, timeout)
	if err != nil {
		return value, err
	}
	defer use.end()

	stored, err := use.await(request, nil)
	if err != nil {
		return value, err
	}
	if stored.State == stepinfo.TimedOut {
		return value, worker.DeadLetter(fmt.Errorf("signal %q: %w", signal, ErrSignalTimeout))
	}

	value, err = decodeResult[V](stored.Value)
	if err != nil { // a retry would get the same value
		return value, worker.DeadLetter(fmt.Errorf("signal %q: %w", signal, err))
	}
	return value, nil
}

// beginWait is begin for a wait with a time limit.
func beginWait(ctx context.Context, kind stepinfo.Kind, name string, limit time.Duration) (*stepUse, error) {
	if limit > MaxWait {
		return nil, fmt.Errorf("%w: %s %.256q: a wait must be at most 90 days", client.ErrInvalid, kind, name)
	}
	return begin(ctx, kind, name)
}

func waitRequest(limit time.Duration) client.StepRequest {
	return client.StepRequest{TimeoutMs: new(millis(max(limit, 0)))}
}

// Signal sends a value to every [WaitFor] with this name in the app that is pending, or begins within seven days. The
// first value wins: stored is false if the name already has one, so a recurring event needs a new name each time.
//
// The value may be nil, and has at most 4 MiB of JSON. The caller needs the produce grant for the app's queues.
func (a *App) Signal(ctx context.Context, name string, value any) (stored bool, _ error) {
	encoded, err := encodeValue(value, taskjson.OtherProgram, jobinfo.MaxResultBytes)
	if err != nil {
		return false, fmt.Errorf("send signal %.256q: %w", name, err)
	}

	conn, err := a.connect()
	if err != nil {
		return false, err
	}
	stored, err = conn.client.Signal(ctx, a.name, name, encoded)
	if err != nil {
		return false, fmt.Errorf("send signal %.256q: %w", name, err)
	}
	return stored, nil
}

// ForgetSignal removes the value of a signal, so that a wrong one reaches no further wait and can be replaced. Waits
// that have ended keep their outcome. It returns false if the name has no value.
func (a *App) ForgetSignal(ctx context.Context, name string) (forgotten bool, _ error) {
	conn, err := a.connect()
	if err != nil {
		return false, err
	}

	forgotten, err = conn.client.ForgetSignal(ctx, a.name, name)
	if err != nil {
		return false, fmt.Errorf("forget signal %.256q: %w", name, err)
	}
	return forgotten, nil
}
