package task

import (
	"context"
	"encoding/json"
)

// SendMiddleware wraps the send of one job. It must call next before it returns, or return an error. In a flow, next
// only adds the job to the request, which is sent after the middleware of all jobs has returned.
type SendMiddleware func(ctx context.Context, job *Outgoing, next func(context.Context) error) error

// HandlerMiddleware wraps a handler call. Its error counts as the handler's. The context for next must derive from ctx.
// An error of next that matches [ErrSuspended] is no failure. One that matches [ErrUndoing] ends a job that has failed
// or been cancelled before.
type HandlerMiddleware func(ctx context.Context, job *Delivery, next func(context.Context) error) error

// Outgoing is a job that is being sent. Middleware may change only its headers.
type Outgoing struct {
	// Task is the task's name.
	Task string
	// Queue is APP.PRIORITY.
	Queue string
	// Key may be empty.
	Key string
	// Args is a JSON object.
	Args json.RawMessage
	// Headers is not nil. The task's name, the tags and the trace are added after the middleware.
	Headers map[string]string
}

// through calls last inside the middleware.
func through[J any, M ~func(context.Context, J, func(context.Context) error) error](
	ctx context.Context, middleware []M, job J, last func(context.Context, J) error,
) error {
	if len(middleware) == 0 {
		return last(ctx, job)
	}
	return middleware[0](ctx, job, func(ctx context.Context) error { return through(ctx, middleware[1:], job, last) })
}
