package web

import (
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// BeginSpan begins the span of the request. It continues the caller's trace where a traceparent header names one, and
// everything that is done for the request finds it in the context.
func (x *Exchange) BeginSpan(tracer trace.Tracer) {
	ctx := propagation.TraceContext{}.Extract(x.Context(), propagation.HeaderCarrier(x.R.Header))
	ctx, x.span = tracer.Start(ctx, x.R.Method+" "+x.Pattern, trace.WithSpanKind(trace.SpanKindServer),
		trace.WithAttributes(
			attribute.String("http.request.method", x.R.Method), attribute.String("http.route", x.Pattern),
			attribute.String("url.path", x.Path),
		))
	x.R = x.R.WithContext(ctx)
}

// EndSpan ends the span, if there is one, with the answer's status. What the client did wrong is no error of ours.
func (x *Exchange) EndSpan() {
	if x.span == nil {
		return
	}
	x.span.SetAttributes(attribute.Int("http.response.status_code", x.Status))
	if x.Status >= 500 {
		x.span.SetStatus(codes.Error, "")
	}
	x.span.End()
}
