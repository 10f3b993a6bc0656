// Package waithook tells a worker when one of its handlers begins to wait for a job or flow, which may need the
// handler's own slot. It also lets a test's broker end the wait when its timeout has passed in simulated time.
package waithook

import "context"

type key struct{}

// With returns a context for handlers. Each wait with it calls onWait.
func With(ctx context.Context, onWait func(context.Context)) context.Context {
	return context.WithValue(ctx, key{}, onWait)
}

// Note reports the beginning of a wait. It does nothing outside a handler.
func Note(ctx context.Context) {
	if onWait, ok := ctx.Value(key{}).(func(context.Context)); ok {
		onWait(ctx)
	}
}
