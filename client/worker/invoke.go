package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"waggle/client"
)

// abandonAfter is how long a worker with a HandlerTimeout waits for a handler whose context has ended.
const abandonAfter = 5 * time.Second

// ErrHandlerTimeout is the cause of a handler's context when Config.HandlerTimeout has passed.
var ErrHandlerTimeout = errors.New("handler timeout exceeded")

var (
	errAbandoned    = fmt.Errorf("%w, and the handler ignored its context", ErrHandlerTimeout)
	errGoexit       = errors.New("the handler called runtime.Goexit")
	errStillRunning = fmt.Errorf("%w: a handler of an earlier delivery is still running", errHandedBack)
)

// invoke calls a handler. If it stops waiting for the handler, abandoned is not nil, and is closed when the handler
// returns. The caller must keep its slot occupied until then.
func (w *worker) invoke(
	ctx context.Context, h Handler, messages []client.Message,
) (abandoned <-chan struct{}, err error) {
	if w.HandlerTimeout == 0 && !w.leasesMessages() {
		return nil, h.run(ctx, messages)
	}

	// A handler or middleware may modify the messages, so the subjects are copied.
	var single [1]subject
	subjects := w.appendSubjects(single[:0], messages)
	if busyFor, ok := handling.enter(subjects); !ok {
		delay := min(max(busyFor, minBusyDelay), maxBusyDelay)
		return nil, verdict{error: errStillRunning, status: client.Retry, delay: delay}
	}

	if w.HandlerTimeout > 0 || h.rules.Timeout > 0 {
		return w.invokeWithTimeout(ctx, h, messages, append([]subject(nil), subjects...))
	}
	defer handling.leave(subjects)
	return nil, h.run(ctx, messages)
}

func (w *worker) invokeWithTimeout(
	ctx context.Context, h Handler, messages []client.Message, subjects []subject,
) (abandoned <-chan struct{}, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, cmp.Or(h.rules.Timeout, w.HandlerTimeout), ErrHandlerTimeout)
	defer cancel()

	first := messages[0]
	returned := make(chan struct{})
	result := errGoexit
	call := func() {
		defer close(returned)
		defer handling.leave(subjects)
		result = h.run(ctx, messages)
	}
	if h.rules.Timeout > 0 {
		w.startOnSpare(call)
	} else {
		go call()
	}

	if !awaitHandler(ctx, returned) {
		w.Logger.ErrorContext(ctx, "the handler ignores its context; its slot stays occupied until it returns",
			"partition", first.Partition, "transactionId", first.TransactionID, "cause", context.Cause(ctx))
		return returned, w.failure(errAbandoned, first.DeliveryAttempt-first.UncountedAttempts)
	}

	if result != nil && errors.Is(context.Cause(ctx), ErrHandlerTimeout) && !errors.Is(result, ErrHandlerTimeout) {
		return nil, fmt.Errorf("%w: %w", ErrHandlerTimeout, result)
	}
	return nil, result
}

// startOnSpare starts a call on the goroutine of an earlier one, if any is free. Every task has a timeout, and growing
// a new stack for each job would cost more than the rest of a short handler.
func (w *worker) startOnSpare(call func()) {
	select {
	case w.spares <- call:
	default:
		go w.serveCalls(call)
	}
}

// serveCalls makes a call, and then others until the worker stops.
func (w *worker) serveCalls(call func()) {
	for {
		call()
		select {
		case call = <-w.spares:
		case <-w.stopping:
			return
		}
	}
}

// awaitHandler reports whether the handler returned within abandonAfter of the end of its context.
func awaitHandler(ctx context.Context, returned <-chan struct{}) bool {
	select {
	case <-returned:
		return true
	case <-ctx.Done():
	}

	select {
	case <-returned:
		return true
	case <-time.After(abandonAfter):
		return false
	}
}
