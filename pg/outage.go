package pg

import (
	"context"
	"time"
)

const (
	// downAfter is how long connection attempts must fail before the server counts as down.
	downAfter = 500 * time.Millisecond
	// silentPatience is how long requests wait for a silent server, from the start of the silence, and for a server
	// that can tell the outcome of a lost commit. It leaves them time to respond within awayPatience.
	silentPatience = 9 * time.Second
	// shortOutcomePatience replaces it for lost commits after ShortenOutageWaits. Other pushes wait in the lane.
	shortOutcomePatience = 3 * time.Second
)

type failFastKey struct{}

// FailFast returns a context whose statements do not wait for a server that is Down.
func FailFast(ctx context.Context) context.Context {
	return context.WithValue(ctx, failFastKey{}, true)
}

func failsFast(ctx context.Context) bool { return ctx.Value(failFastKey{}) != nil }

// ShortenOutageWaits keeps requests from holding up a spool or a shutdown for more than about four seconds. From this
// call on, no statement waits for a silent server, and the outcome of a lost commit is given up sooner.
func (d *DB) ShortenOutageWaits() { d.impatient.Store(true) }

// Down reports whether the server is silent, or connection attempts have been failing for half a second. A successful
// Probe resets it.
func (d *DB) Down() bool {
	if d.silent() {
		return true
	}
	since := d.away.Load()
	return since != 0 && time.Since(time.Unix(0, since)) > downAfter
}

// silent reports whether the server has responded to nothing for four seconds, as when it is frozen.
func (d *DB) silent() bool { return !d.group.SilentSince().IsZero() }

// HasPatience reports whether requests wait for the server if it is unavailable. They stop after ten seconds at most.
func (d *DB) HasPatience() bool {
	if d.SilentTooLong() || d.ClusterError() != nil {
		return false
	}
	since := d.away.Load()
	return since == 0 || time.Since(time.Unix(0, since)) <= awayPatience
}

// SilentTooLong reports whether the server is silent and requests have stopped waiting for it.
func (d *DB) SilentTooLong() bool {
	since := d.group.SilentSince()
	return !since.IsZero() && (d.impatient.Load() || time.Since(since) > silentPatience)
}

// awaitsOutcome reports whether to keep trying to connect for the outcome of a commit that was lost at the given time.
func (d *DB) awaitsOutcome(lost time.Time) bool {
	patience := silentPatience
	if d.impatient.Load() {
		patience = shortOutcomePatience
	}
	return time.Since(lost) < patience && !d.SilentTooLong()
}

// noteAway records the start of an outage, unless one is recorded already.
func (d *DB) noteAway() {
	since := d.group.SilentSince()
	if since.IsZero() {
		since = time.Now()
	}
	d.away.CompareAndSwap(0, since.UnixNano())
}

// Probe returns nil if the server accepts writes.
func (d *DB) Probe(ctx context.Context) error {
	err := d.CheckWritable(ctx)
	if err == nil {
		d.away.Store(0)
	}
	return err
}
