package broker

import "context"

type popBytesKey struct{}

// WithPopBytes lowers the size limit of the pops that are made with the returned context. The limit counts whole
// segments, and a pop always gets one. A limit of 0 or less changes nothing.
func WithPopBytes(ctx context.Context, limit int) context.Context {
	if limit <= 0 {
		return ctx
	}
	return context.WithValue(ctx, popBytesKey{}, limit)
}

// popBytesOf returns the limit of WithPopBytes, or 0.
func popBytesOf(ctx context.Context) int {
	limit, _ := ctx.Value(popBytesKey{}).(int)
	return limit
}
