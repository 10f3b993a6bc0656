package waithook

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"time"
)

// timeoutStep undoes the real time that has passed since the caller chose its timeout, so that tests are repeatable.
const timeoutStep = 100 * time.Millisecond

// Timeout is the time that the caller of a wait allows. Each request of the wait has a deadline of its own, which
// hides that.
type Timeout struct {
	// Duration is rounded up to a tenth of a second.
	Duration time.Duration
	expired  atomic.Bool
}

type timeoutKey struct{}

// WithTimeout returns the context for the requests of a wait. The timeout is nil if ctx has no deadline.
func WithTimeout(ctx context.Context) (context.Context, *Timeout) {
	deadline, found := ctx.Deadline()
	if !found {
		return ctx, nil
	}

	left := min(max(time.Until(deadline), 0), math.MaxInt64-timeoutStep)
	timeout := &Timeout{Duration: (left + timeoutStep - 1).Truncate(timeoutStep)}
	return context.WithValue(ctx, timeoutKey{}, timeout), timeout
}

// TimeoutOf returns the timeout of a request's wait, or nil.
func TimeoutOf(ctx context.Context) *Timeout {
	timeout, _ := ctx.Value(timeoutKey{}).(*Timeout)
	return timeout
}

// Expire notes that the timeout has passed in simulated time.
func (t *Timeout) Expire() { t.expired.Store(true) }

// Err matches context.DeadlineExceeded after Expire, and is otherwise nil. The receiver may be nil.
func (t *Timeout) Err() error {
	if t == nil || !t.expired.Load() {
		return nil
	}
	return fmt.Errorf("%w after %s of simulated time", context.DeadlineExceeded, t.Duration)
}
