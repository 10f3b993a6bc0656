package broker

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
)

func TestATransactionHasAFlushInItsTrace(t *testing.T) {
	t.Parallel()
	ended := tracetest.NewSpanRecorder()
	tracer := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(ended)).Tracer("test")
	tb := newBundle(t, 1, func(c *Config) { c.Tracer = tracer })
	b := tb.brokers[0]
	tb.push(b, "in", "p", 0, 1)
	acks := acking(tb.pop(b, request("in")), "", AckCompleted)
	// transact returns the flush of the last try, and the span of the call.
	transact := func(operations ...Operation) (flush sdktrace.ReadOnlySpan, call trace.SpanContext, err error) {
		ended.Reset()
		ctx, span := tracer.Start(t.Context(), "transaction")
		_, err = b.Transact(ctx, Transaction{Tenant: DefaultTenant, Operations: operations})
		require.NotEmpty(t, ended.Ended())
		flush = ended.Ended()[len(ended.Ended())-1]
		require.Equal(t, "flush", flush.Name())
		require.Equal(t, span.SpanContext(), flush.Parent())
		return flush, span.SpanContext(), err
	}

	flush, call, err := transact(append(pushes(item("out", "x", 1), item("out", "y", 1)), acks...)...)
	require.NoError(t, err)
	require.Subset(t, flush.Attributes(), []attribute.KeyValue{attribute.Int("waggle.partitions", 2), attribute.Int("waggle.acks", 1)})
	ended.Reset()
	ctx, pop := tracer.Start(t.Context(), "pop")
	_, err = b.Pop(ctx, request("out"))
	require.NoError(t, err)
	pop.End()
	links := ended.Ended()[len(ended.Ended())-1].Links()
	require.True(t, slices.ContainsFunc(links, func(l sdktrace.Link) bool { return l.SpanContext.SpanID() == call.SpanID() }), "the pop leads back to the transaction")

	flush, _, err = transact(acks...)
	require.Error(t, err, "the messages are acknowledged already")
	require.Contains(t, flush.Attributes(), attribute.String("waggle.rolled_back", ReasonAckRejected))
	require.Equal(t, codes.Unset, flush.Status().Code, "nothing has failed")
}
