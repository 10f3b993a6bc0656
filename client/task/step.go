package task

import (
	"context"
	"fmt"
	"time"

	"waggle/client"
	"waggle/client/internal/taskhook"
	"waggle/client/internal/taskjson"
	"waggle/client/worker"
	"waggle/internal/domain/stepinfo"
)

// StepOption configures a step with a result of type R: [Undo] or [StepRetries].
type StepOption[R any] func(*stepOptions)

// AnyStepOption is a [StepOption] for every type of result.
type AnyStepOption = func(*stepOptions)

type stepOptions struct {
	retries int
	// undo is nil for a step without one.
	undo undoFunc
}

// Step calls run unless the handler's job has already stored an outcome under this name. It stores a result before it
// returns, and always returns the stored value. The step runs again if the worker dies or loses its lease first, so
// pass Delivery.IdempotencyKey to services that must not act twice.
//
//	charge, err := task.Step(ctx, "charge", func(ctx context.Context) (string, error) { return pay(ctx, order) })
//
// A name has 1 to 256 bytes without control characters. Steps and waits are known by their names, so a deploy may add,
// remove and reorder them. Steps may run concurrently, and later runs see them end in the same order. Inside run, use
// its own context, which ends when it returns.
//
// If run fails, or a context of the handler's own ends, the error is a [*StepFailedError]. If the handler returns it, a
// retry runs the step again. If any further step or wait begins first, the error is stored: later runs get it without
// running the step, and a handler that returns it dead-letters the job. A step that has failed may be tried again under
// its name.
//
// The result follows the rules for a task's arguments, but may be any JSON value of up to 4 MiB. One that cannot be
// stored or does not fit R dead-letters the job. So do any other second use of a name in one run of the handler, a step
// or wait inside a step, and more than 1,000 steps and waits or 32 MiB of values.
//
// Every other error ends the run, whatever the handler does with it: see [ErrSuspended]. It matches
// worker.ErrJobCancelled if the job has been cancelled, and client.ErrUnsupported before `waggle migrate finalize`.
func Step[R any](
	ctx context.Context, name string, run func(context.Context) (R, error), options ...StepOption[R],
) (result R, err error) {
	var o stepOptions
	for _, option := range options {
		option(&o)
	}
	if o.retries < 0 || o.retries > maxStepRetries {
		return result, fmt.Errorf("%w: step %.256q: StepRetries must be between 0 and %d",
			client.ErrInvalid, name, maxStepRetries)
	}

	use, err := begin(ctx, stepinfo.KindStep, name)
	if err != nil {
		return result, err
	}
	defer use.end()

	stored, found, err := use.replay()
	if err == nil && !found {
		stored, err = runStep(use, run, o)
	}
	if unwinding := use.collectUndos(o.undo); unwinding != nil {
		return result, unwinding
	}
	if err != nil {
		return result, err
	}

	result, err = decodeWhole[R](stored.Value)
	if err != nil {
		return result, use.run.interrupt(worker.DeadLetter(fmt.Errorf("step %q: %w", name, err)))
	}
	return result, nil
}

// Now is a [Step] that stores the current time, in UTC, so that every run of the job computes the same deadlines from
// it. Under package waggletest it follows the simulated clock.
func Now(ctx context.Context, name string) (time.Time, error) {
	return Step(ctx, name, func(ctx context.Context) (time.Time, error) { return taskhook.Now(ctx).UTC(), nil })
}

// runStep calls the function of a step, and stores its result.
func runStep[R any](use *stepUse, run func(context.Context) (R, error), o stepOptions) (client.JobStep, error) {
	if o.undo != nil || o.retries > 0 {
		if err := use.requireWorkflows("Undo and StepRetries are"); err != nil {
			return client.JobStep{}, err
		}
	}
	if err := use.start(); err != nil {
		return client.JobStep{}, err
	}

	var computed R
	err := use.repeat(o.retries, func() (err error) {
		computed, err = callStep(use, run)
		return err
	})
	if err != nil {
		return client.JobStep{}, err
	}
	abandoned := use.keepResult()
	if abandoned != nil && o.undo == nil {
		return client.JobStep{}, abandoned
	}

	value, err := encodeValue(computed, taskjson.SameType, use.history.maxValueBytes())
	if err != nil { // a retry would repeat the step's effect, and fail in the same way
		return client.JobStep{}, use.run.interrupt(worker.DeadLetter(fmt.Errorf("store step %q: %w", use.name, err)))
	}
	request := client.StepRequest{Value: value, DurationMs: time.Since(use.began).Milliseconds(), Undo: o.undo != nil}
	if abandoned != nil {
		use.storeLate(request)
		return client.JobStep{}, abandoned
	}
	return use.storeResult(request)
}

// callStep makes a panic a pending error, because the handler may recover and go on.
func callStep[R any](use *stepUse, run func(context.Context) (R, error)) (R, error) {
	ctx, release := use.stepContext(use.caller)
	defer release()

	defer func() {
		if value := recover(); value != nil {
			e := use.newError(fmt.Errorf("%v", value))
			e.failure.IsPanic = true
			_ = use.fail(e) // the handler gets the panic instead
			panic(value)
		}
	}()
	return run(ctx)
}
