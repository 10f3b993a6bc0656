// Package winddown decides how long a worker that stops waits for its pop.
//
// Cancelling a pop whose response is on its way would leave the messages leased until they expire. So a stop asks the
// broker to end the pop; see package longpoll. Where that is not possible, pops are short and end by themselves. Only a
// pop that is still silent after that is cancelled: its broker or database is not responding. A broker that later finds
// the connection closed takes the messages back.
package winddown

import (
	"context"
	"crypto/tls"
	"net/http/httptrace"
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

	// A request on a new TLS connection takes up to newConnectionTrips round trips. A distant broker gets that long
	// and endMargin instead of Grace, up to maxGrace.
	newConnectionTrips = 4
	endMargin          = 200 * time.Millisecond
	maxGrace           = 3 * time.Second
)

// Distance is how far away a broker is, judged by its quickest TLS handshake. It is safe for concurrent use.
type Distance struct {
	handshake atomic.Int64
}

// Measure returns the context for a request that may open a TLS connection.
func (d *Distance) Measure(ctx context.Context) context.Context {
	var began atomic.Pointer[time.Time] // a request that is repeated can have two handshakes
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		TLSHandshakeStart: func() { began.Store(new(time.Now())) },
		TLSHandshakeDone: func(_ tls.ConnectionState, err error) {
			if start := began.Load(); start != nil && err == nil {
				d.note(time.Since(*start))
			}
		},
	})
}

func (d *Distance) note(handshake time.Duration) {
	quickest := time.Duration(d.handshake.Load())
	if quickest == 0 || handshake < quickest {
		d.handshake.Store(int64(handshake))
	}
}

// extraGrace is what the end of a poll may need beyond Grace. The receiver may be nil.
func (d *Distance) extraGrace() time.Duration {
	if d == nil {
		return 0
	}

	needed := newConnectionTrips*time.Duration(d.handshake.Load()) + endMargin
	return max(min(needed, maxGrace)-Grace, 0)
}

type key struct{}

// pop is the state of one pop, over all its attempts.
type pop struct {
	stop       context.Context
	delivering atomic.Bool
	// distance is that of the broker at which the pop waits, or nil.
	distance atomic.Pointer[Distance]
	// leasedAt is the earliest time at which the lease began, or zero.
	leasedAt time.Time
}

// Begin returns the context for one pop. It ends with work, or Grace after stop unless messages are arriving by then.
// A distant broker gets more time; see PollsAt. The caller calls end when the pop has returned.
func Begin(work, stop context.Context) (_ context.Context, end func()) {
	p := &pop{stop: stop}
	ctx, cancel := context.WithCancel(context.WithValue(work, key{}, p))

	detach := context.AfterFunc(stop, func() {
		_ = retry.Sleep(ctx, Grace) // the next one reports the context's end
		if retry.Sleep(ctx, p.distance.Load().extraGrace()) == nil && !p.delivering.Load() {
			cancel()
		}
	})
	return ctx, func() {
		detach()
		cancel()
	}
}

// PollsAt notes how far away the pop's broker is. It does nothing if the context is not from Begin.
func PollsAt(ctx context.Context, distance *Distance) {
	if p, ok := ctx.Value(key{}).(*pop); ok {
		p.distance.Store(distance)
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
