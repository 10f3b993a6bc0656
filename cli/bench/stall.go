package bench

import (
	"context"
	"errors"
	"sync"
	"time"
)

// maxOvertime bounds how long consumers that still make progress may work after a measurement and its grace period.
const maxOvertime = 10 * time.Minute

var (
	errStalled  = errors.New("a consumer was stopped because no more messages were acknowledged; see the broker logs")
	errOvertime = errors.New("a consumer was stopped before it had finished its backlog; use a smaller load")
)

// stallWatch decides when consumers give up. The audit counts what they leave as lost, so they continue after the
// measurement until a whole grace period passes without progress.
type stallWatch struct {
	// end is the end of the measurement.
	end   time.Time
	grace time.Duration
	// consumed counts the acknowledged messages.
	consumed func() int64
}

// deadline is when consumers stop whatever their progress.
func (w stallWatch) deadline() time.Time { return w.end.Add(w.grace + maxOvertime) }

// gather starts the consumers and returns a function that waits for them. A consumer that has to be stopped counts as
// a failed call, so that a request without a response is reported.
func (w stallWatch) gather(ctx context.Context, consumers int, work func(context.Context, *counter)) func() *sample {
	ctx, release := context.WithDeadlineCause(ctx, w.deadline(), errOvertime)
	ctx, stop := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		w.awaitStall(ctx)
		stop(errStalled)
	})

	wait := gather(consumers, func(_ int, c *counter) {
		work(ctx, c)
		if cause := context.Cause(ctx); errors.Is(cause, errStalled) || errors.Is(cause, errOvertime) {
			c.fail(cause)
		}
	})
	return func() *sample {
		got := wait()
		release()
		watching.Wait()
		return got
	}
}

// awaitStall also returns when the context ends.
func (w stallWatch) awaitStall(ctx context.Context) {
	sleepUntil(ctx, w.end)
	for ctx.Err() == nil {
		before := w.consumed()
		sleepUntil(ctx, time.Now().Add(w.grace))
		if w.consumed() == before {
			return
		}
	}
}
