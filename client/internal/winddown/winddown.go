// Package winddown decides how long a worker that stops waits for its pop.
//
// Cancelling a pop whose response is on its way would leave the messages leased until they expire. So a stop asks the
// broker to end the pop; see package longpoll. Where that is not possible, pops are short and end by themselves. Only a
// pop that is still silent after that is cancelled: its broker or database is not responding. A broker that later finds
// the connection closed takes the messages back.
package winddown

import (
	"context"
	"strconv"
	"sync/atomic"
	"time"

	"waggle/internal/lib/retry"
)

const (
	// Poll is how long a worker's pop may wait for messages unless it can be ended.
	Poll = 500 * time.Millisecond
	// Grace is how long after a stop a pop may stay silent. It covers a poll, and leaves time to exit within a second.
	Grace = 800 * time.Millisecond
)

type key struct{}

// pop is the state of one pop, over all its attempts.
type pop struct {
	stop       context.Context
	delivering atomic.Bool
	// leasedAt is the earliest time at which the lease began, or zero.
	leasedAt time.Time
}

// Begin returns the context for one pop. It ends with work, or Grace after stop unless messages are arriving by then.
// The caller calls end when the pop has returned.
func Begin(work, stop context.Context) (_ context.Context, end func()) {
	p := &pop{stop: stop}
	ctx, cancel := context.WithCancel(context.WithValue(work, key{}, p))

	detach := context.AfterFunc(stop, func() {
		if retry.Sleep(ctx, Grace) == nil && !p.delivering.Load() {
			cancel()
		}
	})
	return ctx, func() {
		detach()
		cancel()
	}
}

// Delivering notes that a response with messages has begun. It does nothing if the context is not from Begin.
func Delivering(ctx context.Context) {
	if p, ok := ctx.Value(key{}).(*pop); ok {
		p.delivering.Store(true)
	}
}

// IsStopping reports whether the pop's worker stops. A further attempt could then outlast the grace period.
func IsStopping(ctx context.Context) bool {
	p, ok := ctx.Value(key{}).(*pop)
	if !ok {
		return false
	}

	return p.stop.Err() != nil
}

// StopOf returns the context that ends when the pop's worker stops, or nil if ctx is not from Begin.
func StopOf(ctx context.Context) context.Context {
	if p, ok := ctx.Value(key{}).(*pop); ok {
		return p.stop
	}
	return nil
}

// NoteWaited takes the milliseconds that a request which was sent at the time has waited before its lease began.
func NoteWaited(ctx context.Context, sent time.Time, millis string) {
	p, ok := ctx.Value(key{}).(*pop)
	if ok {
		waited, _ := strconv.ParseUint(millis, 10, 31) // a broker that does not say it has a short poll
		p.leasedAt = sent.Add(time.Duration(waited) * time.Millisecond)
	}
}

// LeaseAge returns at most how long ago the lease of a pop that has returned began, or 0 if that is not known.
func LeaseAge(ctx context.Context) time.Duration {
	p, ok := ctx.Value(key{}).(*pop)
	if !ok || p.leasedAt.IsZero() {
		return 0
	}
	return time.Since(p.leasedAt)
}
