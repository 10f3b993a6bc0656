package host

import (
	"context"
	"time"

	"waggle/internal/lib/retry"
)

// pausePollInterval is how soon an attempt that waits for its rate limit notices a pause.
const pausePollInterval = 100 * time.Millisecond

// awaitTurn takes a slot in d.sending and waits for the rate limit. At a low rate that can take hours, so during a
// pause it gives the slot up, and waits for its context to end as takeSlot does.
func (d *destination) awaitTurn(ctx context.Context) error {
	if err := d.takeSlot(ctx); err != nil {
		return err
	}

	turn := d.limiter.Reserve()
	for turn.Delay() > 0 {
		err := retry.Sleep(ctx, min(turn.Delay(), pausePollInterval))
		if err != nil || d.suspended.Load() {
			turn.Cancel()
			<-d.sending
			<-ctx.Done()
			return ctx.Err()
		}
	}
	return nil
}
