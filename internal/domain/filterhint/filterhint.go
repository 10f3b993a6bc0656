// Package filterhint tells a worker, from the responses to its pops, that its group's filter may have changed.
//
// An empty pop returns no value that could hold the filter's version, so it travels through the pop's context.
package filterhint

import (
	"context"
	"sync"
)

// Header is the HTTP response header with the version. A group without a filter has none.
const Header = "Waggle-Filter-Version"

// Watch holds the last version that a worker has seen. It is safe for concurrent use.
type Watch struct {
	changed chan struct{}

	mu      sync.Mutex // guards version
	version string
}

type contextKey struct{}

// NewWatch returns a watch that has seen no filter.
func NewWatch() *Watch { return &Watch{changed: make(chan struct{}, 1)} }

// Attach returns a context whose pops report to the watch.
func (w *Watch) Attach(ctx context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, w)
}

// Changed receives one value after any number of changes.
func (w *Watch) Changed() <-chan struct{} { return w.changed }

// IsFiltered reports whether the last pop showed a filter.
func (w *Watch) IsFiltered() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.version != ""
}

// Known returns the last version of the context's watch, or "". A long poll sends it, and ends when it changes.
func Known(ctx context.Context) string {
	w, _ := ctx.Value(contextKey{}).(*Watch)
	if w == nil {
		return ""
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	return w.version
}

// Report passes the version of a pop to the context's watch, if it has one.
func Report(ctx context.Context, version string) {
	w, _ := ctx.Value(contextKey{}).(*Watch)
	if w == nil {
		return
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	if version == w.version {
		return
	}

	w.version = version
	select {
	case w.changed <- struct{}{}:
	default:
	}
}
