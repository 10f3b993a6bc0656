package task

import (
	"context"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"waggle/client"
	"waggle/client/worker"
)

var consumerSpan = []trace.SpanStartOption{trace.WithSpanKind(trace.SpanKindConsumer)}

// injectTrace writes traceparent even without a global propagator, as a client.Stream does.
func injectTrace(ctx context.Context, headers propagation.MapCarrier) {
	propagation.TraceContext{}.Inject(ctx, headers)
	otel.GetTextMapPropagator().Inject(ctx, headers)
}

// startSpan continues the sender's trace. The worker has read traceparent; the global propagator may add baggage.
func startSpan(ctx context.Context, tracer trace.Tracer, job *Delivery) (context.Context, trace.Span) {
	ctx = otel.GetTextMapPropagator().Extract(ctx, propagation.MapCarrier(job.Headers))
	ctx, span := tracer.Start(ctx, "process "+job.Task, consumerSpan...)
	if span.IsRecording() {
		describeSpan(span, job)
	}
	return ctx, span
}

func describeSpan(span trace.Span, job *Delivery) {
	span.SetAttributes(
		attribute.String("messaging.system", "waggle"),
		attribute.String("messaging.operation.type", "process"),
		attribute.String("messaging.destination.name", job.Queue),
		attribute.String("messaging.message.id", job.ID),
		attribute.String("waggle.task", job.Task),
		attribute.Int("waggle.attempt", job.Attempt),
	)
}

// endSpan records any error but a snooze.
func endSpan(span trace.Span, err error) {
	defer span.End()

	if err != nil && worker.OutcomeOf(err).Status != client.Retry {
		span.RecordError(err)
		span.SetStatus(codes.Error, err.Error())
	}
}
