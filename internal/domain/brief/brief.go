// Package brief lets a caller decline the expensive part of a read: the counters in the list of queues, and the list
// of queues in the schema status. Over HTTP it is the parameter brief=true. A reader may ignore it, as old brokers do.
//
// It travels in the context, because the interfaces between the API and its readers are released.
package brief

import "context"

type key struct{}

// With returns a context whose reads are brief.
func With(ctx context.Context) context.Context { return Near(ctx, "") }

// Neighbours is how many queues a list near a name has before that name, and from it on.
const Neighbours = 25

// Near is With, and also limits the list of queues to a name's Neighbours in alphabetical order, unless the name is
// empty. Over HTTP it is the parameter near.
func Near(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, key{}, name)
}

// NearName returns the name that was passed to Near, or "".
func NearName(ctx context.Context) string {
	name, _ := ctx.Value(key{}).(string)
	return name
}

// Wanted reports whether the context comes from With.
func Wanted(ctx context.Context) bool { return ctx.Value(key{}) != nil }
