package task

import (
	"context"
	"errors"
	"net/url"
	"strconv"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/domain/taskinfo"
)

// embeddedURL is that of an embedded engine's client, which has no server.
const embeddedURL = "http://embedded"

var consumerSpan = []trace.SpanStartOption{trace.WithSpanKind(trace.SpanKindConsumer)}

var defaultPorts = map[string]int{"http": 80, "https": 443}

// injectTrace writes traceparent even without a global propagator, as a client.Stream does.
func injectTrace(ctx context.Context, headers propagation.MapCarrier) {
	propagation.TraceContext{}.Inject(ctx, headers)
	otel.GetTextMapPropagator().Inject(ctx, headers)
}

// startSpan continues the sender's trace. The worker has read traceparent; the global propagator may add baggage.
func startSpan(ctx context.Context, tracer trace.Tracer, job *Delivery) (context.Context, trace.Span) {
	ctx = otel.GetTextMapPropagator().Extract(ctx, propagation.MapCarrier(job.Headers))
	sender := trace.SpanContextFromContext(ctx)

	ctx, span := tracer.Start(ctx, "process "+job.Task, consumerSpan...)
	if span.IsRecording() {
		describeSpan(span, job)
		span.AddLink(trace.Link{SpanContext: sender}) // the SDK drops an empty link
	}
	return ctx, span
}

// describeSpan follows OpenTelemetry's semantic conventions for messaging spans.
func describeSpan(span trace.Span, job *Delivery) {
	span.SetAttributes(
		attribute.String("messaging.system", "waggle"),
		attribute.String("messaging.operation.name", "process"),
		attribute.String("messaging.operation.type", "process"),
		attribute.String("messaging.destination.name", job.Queue),
		attribute.String("messaging.destination.partition.id", job.message.Partition),
		attribute.String("messaging.consumer.group.name", taskinfo.Group),
		attribute.String("messaging.message.id", job.ID),
		attribute.String("waggle.task", job.Task),
		attribute.Int("waggle.attempt", job.Attempt),
	)
	span.SetAttributes(serverAttributes(job.client.URLs())...)
}

// serverAttributes returns none for several URLs, because it is not known which of them has delivered the job.
func serverAttributes(urls []string) []attribute.KeyValue {
	if len(urls) != 1 || urls[0] == embeddedURL {
		return nil
	}
	server, err := url.Parse(urls[0])
	if err != nil {
		return nil
	}

	port, err := strconv.Atoi(server.Port())
	if err != nil {
		port = defaultPorts[server.Scheme]
	}
	return []attribute.KeyValue{
		attribute.String("server.address", server.Hostname()), attribute.Int("server.port", port),
	}
}

func endSpan(ctx context.Context, span trace.Span, job *Delivery, err error) {
	defer span.End()

	if job.steps.undoing() != nil {
		span.SetAttributes(attribute.Bool("waggle.undoing", true))
	}
	if isFailure(ctx, err) {
		span.SetAttributes(attribute.String("error.type", errorType(ctx, err)))
		span.RecordError(err)
		span.SetStatus(codes.Error, err.Error())
	}
}

// isFailure is false for a snooze or a suspension, and for a handler that has ended because of a cancellation, a lost
// lease or a stop.
func isFailure(ctx context.Context, err error) bool {
	if err == nil || worker.OutcomeOf(err).Status == client.Retry {
		return false
	}
	return ctx.Err() == nil || errors.Is(context.Cause(ctx), worker.ErrHandlerTimeout)
}

// errorType returns the type with which the failure is stored. _OTHER is OpenTelemetry's word for an unknown one.
func errorType(ctx context.Context, err error) string {
	if errors.Is(err, ErrUndoing) {
		return "undone"
	}
	if _, isPanic := errors.AsType[*panicError](err); isPanic {
		return "panic"
	}
	if cause := context.Cause(ctx); errors.Is(cause, worker.ErrHandlerTimeout) {
		return typeName(cause)
	}
	if name := typeName(err); name != "error" {
		return name
	}
	return "_OTHER"
}
