package txn

import (
	"context"
	"errors"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/process"
)

// startSpan begins the span of a bundle's transaction, which carries one call alone. It ends with endSpan.
func (u *bundle) startSpan(ctx context.Context, s *process.Spans) trace.Span {
	call := s.Of(ctx)
	if call == nil {
		return nil
	}
	return s.StartFlush(ctx, []trace.Span{call}, len(u.Pushes.Queues()), len(u.Acks.Queues()), 0)
}

// endSpan ends what startSpan began. What was rolled back because of what stood in the tables is no failure.
func endSpan(s *process.Spans, span trace.Span, err error) {
	if span == nil {
		return
	}
	var rollback *contract.Rollback
	switch {
	case errors.As(err, &rollback):
		span.SetAttributes(rolledBack.String(rollback.Reason))
		err = nil
	case errors.Is(err, contract.ErrRetry):
		span.SetAttributes(rolledBack.String("again"))
		err = nil
	case errors.Is(err, contract.ErrNotFound), errors.Is(err, contract.ErrNoDeadLetter):
		span.SetAttributes(rolledBack.String("not_found"))
		err = nil
	}
	s.EndFlush(span, err)
}

// rolledBack says why a bundle's transaction wrote nothing: a reason of the contract, again when it is tried
// once more, or not_found.
const rolledBack = attribute.Key("waggle.rolled_back")
