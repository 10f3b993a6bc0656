package bench

import (
	"context"
	"sync/atomic"
	"time"
)

// backlog keeps what is pushed and not yet consumed below a bound. Pushers wait for consumers without polling, which
// would cost the machine that is being measured more than the pushes do. A nil backlog bounds nothing.
type backlog struct {
	batch    int64
	pushes   chan struct{}
	consumed atomic.Int64
}

// newBacklog admits so many messages, in pushes of a batch each.
func newBacklog(messages int64, batch int) *backlog {
	return &backlog{batch: int64(batch), pushes: make(chan struct{}, max(messages/int64(batch), 1))}
}

// admit waits until another push fits; false says that the context or the time ended first.
func (b *backlog) admit(ctx context.Context, end time.Time) bool {
	if b == nil {
		return true
	}
	select {
	case b.pushes <- struct{}{}:
		return true
	default:
	}
	timer := time.NewTimer(time.Until(end))
	defer timer.Stop()
	select {
	case b.pushes <- struct{}{}:
		return true
	case <-timer.C:
		return false
	case <-ctx.Done():
		return false
	}
}

// release makes room for what was consumed, or was not stored.
func (b *backlog) release(messages int64) {
	if b == nil {
		return
	}
	after := b.consumed.Add(messages)
	for n := after/b.batch - (after-messages)/b.batch; n > 0; n-- {
		select {
		case <-b.pushes:
		default: // consumed twice
		}
	}
}
