package api

import (
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// beginSpan begins the span of the request. It continues the caller's trace where a traceparent header names one, and
// everything that is done for the request finds it in the context.
func (x *exchange) beginSpan(tracer trace.Tracer) {
	ctx := propagation.TraceContext{}.Extract(x.r.Context(), propagation.HeaderCarrier(x.r.Header))
	ctx, x.span = tracer.Start(ctx, x.r.Method+" "+x.pattern, trace.WithSpanKind(trace.SpanKindServer), trace.WithAttributes(
		attribute.String("http.request.method", x.r.Method), attribute.String("http.route", x.pattern), attribute.String("url.path", x.path),
	))
	x.r = x.r.WithContext(ctx)
}

// endSpan ends it with the answer's status. What the client did wrong is no error of ours.
func (x *exchange) endSpan() {
	x.span.SetAttributes(attribute.Int("http.response.status_code", x.status))
	if x.status >= 500 {
		x.span.SetStatus(codes.Error, "")
	}
	x.span.End()
}
