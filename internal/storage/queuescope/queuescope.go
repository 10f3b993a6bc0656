// Package queuescope limits a survey of all queues, such as pg.DB.MeasureLag, to some of them.
package queuescope

import "context"

type contextKey struct{}

// With returns a context whose surveys cover only the queues with these IDs.
func With(ctx context.Context, queues []int64) context.Context {
	return context.WithValue(ctx, contextKey{}, queues)
}

// Of returns those IDs, or nil for all queues.
func Of(ctx context.Context) []int64 {
	queues, _ := ctx.Value(contextKey{}).([]int64)
	return queues
}
