package worker

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"go.opentelemetry.io/otel/propagation"

	"waggle/client"
	"waggle/client/internal/jobrules"
)

// Message is a delivery with its decoded payload.
type Message[T any] struct {
	client.Message
	Value T

	// reporter is nil for a message that the application has built.
	reporter reporter
}

// Func processes messages of one partition: exactly one, except for HandleBatch.
type Func func(ctx context.Context, messages []client.Message) error

// Middleware wraps handler calls, for example to log or trace them. The context that it passes on must derive from the
// one it got, or results and progress are lost.
type Middleware func(next Func) Func

// Handler processes the messages of some schema versions: by default, version 1 and messages without a version. A message that no
// handler takes is logged and offered again every few seconds, and its partition waits, or with PerKey its key.
type Handler struct {
	call     Func
	batch    bool
	versions []int64
	// readsBytes is set if the handler does not need Data.
	readsBytes bool
	// ruleSource is nil except for tasks. rules are those of one call, in that call's copy of the handler.
	ruleSource jobrules.Source
	rules      jobrules.Rules
}

// otherVersions is the key of the fallback handler.
const otherVersions = -1

// OtherVersions returns the handler for all schema versions that have no handler of their own.
func (h Handler) OtherVersions() Handler {
	h.versions = []int64{otherVersions}
	return h
}

// Versions returns the handler for other schema versions. 0 stands for messages without one.
func (h Handler) Versions(versions ...uint32) Handler {
	h.versions = nil
	for _, version := range versions {
		h.versions = append(h.versions, int64(version))
	}
	return h
}

// Handle calls handle for each message. Returning nil completes it. An error or a panic retries it with back-off; see also RetryAfter,
// Snooze and DeadLetter. A payload that does not decode as T is dead-lettered.
//
// The context carries the producer's trace. It is cancelled with the cause client.ErrLeaseLost if the lease is lost.
// See also ErrJobCancelled.
func Handle[T any](handle func(context.Context, Message[T]) error) Handler {
	return HandleWithCodec(client.JSONCodec[T]{}, handle)
}

// HandleBatch calls handle with consecutive messages of one partition and version. If that fails, it calls it with each message alone,
// so that only the cause is retried or dead-lettered. Snooze and RetryAfter apply to the first message at once.
//
// With PerKey and PerMessage, a batch has messages of one partition with any keys, and Snooze and RetryAfter apply to
// all of them. If the worker also has a handler from Handle, a batch has consecutive messages of one key.
func HandleBatch[T any](handle func(context.Context, []Message[T]) error) Handler {
	return HandleBatchWithCodec(client.JSONCodec[T]{}, handle)
}

func byVersion(handlers []Handler, middleware []Middleware) (map[int64]Handler, error) {
	all := map[int64]Handler{}
	for _, h := range handlers {
		for _, wrap := range slices.Backward(middleware) {
			h.call = wrap(h.call)
		}
		for _, version := range h.versions {
			if _, taken := all[version]; taken {
				return nil, fmt.Errorf("%w: schema version %d has two handlers; use Handler.Versions", client.ErrInvalid, version)
			}
			all[version] = h
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%w: the worker has no handler; pass one from worker.Handle", client.ErrInvalid)
	}
	return all, nil
}

// Call decodes the message and calls the handler, whatever its schema versions, without middleware or an ack. A panic
// is returned as an error. It is for tests; see package waggletest.
func (h Handler) Call(ctx context.Context, message client.Message) error {
	return h.run(ctx, []client.Message{message})
}

func (h Handler) run(ctx context.Context, messages []client.Message) (err error) {
	defer func() {
		if failure := recover(); failure != nil {
			err = fmt.Errorf("panic: %v\n%s", failure, debug.Stack())
		}
	}()
	if headers := messages[0].Headers; len(messages) == 1 && len(headers) > 0 {
		ctx = propagation.TraceContext{}.Extract(ctx, propagation.MapCarrier(headers))
	}
	return h.call(ctx, messages)
}

// verdict is an error that selects what happens to the message.
type verdict struct {
	error
	status client.AckStatus
	delay  time.Duration
	// isDefault says that the application did not choose the delay, so the queue's back-off replaces it.
	isDefault bool
	// retryLimit, if not nil, replaces the queue's.
	retryLimit *int
}

func (v verdict) Unwrap() error { return v.error }

var errNoCause = errors.New("requested by the handler")

func orNoCause(err error) error {
	if err == nil {
		return errNoCause
	}
	return err
}

// RetryAfter is a failure with its own delay, of at most 24 hours.
func RetryAfter(delay time.Duration, err error) error {
	return verdict{error: orNoCause(err), status: client.AckFailed, delay: delay}
}

// Snooze delivers the message again after the delay, without counting a failure. Its partition waits, or with PerKey
// its key.
func Snooze(delay time.Duration) error {
	return verdict{error: errNoCause, status: client.Retry, delay: delay}
}

// DeadLetter gives the message up without retries.
func DeadLetter(err error) error { return verdict{error: orNoCause(err), status: client.DeadLetter} }

// Outcome is what a handler's result asks for.
type Outcome struct {
	// Status is that of the ack.
	Status client.AckStatus
	// Delay is that of RetryAfter or Snooze, between 0 and 24 hours. HasDelay is false for all other results.
	Delay    time.Duration
	HasDelay bool
	// Err is the result itself.
	Err error
	// Result and Progress are the JSON texts of the last SetResult and Progress, or empty. Only Handler.Try sets them.
	Result, Progress string
}

// OutcomeOf interprets a handler's result, for example in a test or in middleware.
func OutcomeOf(err error) Outcome {
	v, chosen := errors.AsType[verdict](err)
	switch {
	case err == nil:
		return Outcome{Status: client.Completed}
	case !chosen:
		return Outcome{Status: client.AckFailed, Err: err}
	}

	delay := min(max(v.delay, 0), maxDelay)
	return Outcome{Status: v.status, Delay: delay, HasDelay: v.status != client.DeadLetter, Err: err}
}
