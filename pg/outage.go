package pg

import (
	"context"
	"time"
)

// downAfter is how long connection attempts must fail before the server counts as down.
const downAfter = 500 * time.Millisecond

type failFastKey struct{}

// FailFast returns a context whose statements do not wait for a server that is Down.
func FailFast(ctx context.Context) context.Context {
	return context.WithValue(ctx, failFastKey{}, true)
}

// Down reports whether connection attempts have been failing for half a second. A successful Probe resets it.
func (d *DB) Down() bool {
	since := d.away.Load()
	return since != 0 && time.Since(time.Unix(0, since)) > downAfter
}

// Probe returns nil if the server accepts writes.
func (d *DB) Probe(ctx context.Context) error {
	err := d.CheckWritable(ctx)
	if err == nil {
		d.away.Store(0)
	}
	return err
}
