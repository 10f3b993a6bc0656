package task

import (
	"context"
	"errors"
)

type enclosingStepKey struct{}

// enclosingStep returns nil outside the function of a step.
func enclosingStep(ctx context.Context) *stepUse {
	use, _ := ctx.Value(enclosingStepKey{}).(*stepUse)
	return use
}

// stepContext returns the context for the function of a step. It is the caller's, except that it ignores a cancellation
// during a suspension, which comes from an errgroup or a deferred cancel. It then lasts as long as the handler's. Only
// with brokers that lack overlapping waits does a suspension begin while a step runs.
func (u *stepUse) stepContext(caller context.Context) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancel(context.WithValue(caller, enclosingStepKey{}, u))
	done := make(chan struct{})
	returned := make(chan struct{})

	context.AfterFunc(ctx, func() {
		defer close(done)
		if errors.Is(ctx.Err(), context.Canceled) && u.run.isSuspending() {
			select {
			case <-u.run.ctx.Done():
			case <-returned:
			}
		}
	})

	release = func() {
		close(returned)
		cancel()
	}
	return lateContext{Context: ctx, done: done}, release
}

// lateContext is a context whose end shows only once done is closed.
type lateContext struct {
	context.Context //nolint:containedctx // it is a context itself
	done            <-chan struct{}
}

func (c lateContext) Done() <-chan struct{} { return c.done }

func (c lateContext) Err() error {
	select {
	case <-c.done:
		return c.Context.Err()
	default:
		return nil
	}
}
