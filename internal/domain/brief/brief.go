// Package brief lets a caller decline the expensive part of a read: the counters in the list of queues, and the list
// of queues in the schema status. Over HTTP it is the parameter brief=true. A reader may ignore it, as old brokers do.
//
// It travels in the context, because the interfaces between the API and its readers are released.
package brief

import "context"

type key struct{}

// With returns a context whose reads are brief.
func With(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, true) }

// Wanted reports whether the context comes from With.
func Wanted(ctx context.Context) bool { return ctx.Value(key{}) != nil }
