package node

import (
	"context"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"waggle/broker"
	"waggle/mesh"
)

// lastSpans bounds how long a broker that stops tries to get rid of its last spans.
const lastSpans = 2 * time.Second

// startTracing exports traces if the standard variables of OpenTelemetry ask for it. The SDK reads them itself; here is
// only decided whether there is anything to do. Nothing that is wrong with traces keeps a broker from running.
func (n *Node) startTracing(ctx context.Context) {
	protocol, refusal := traceProtocol(os.Getenv)
	if refusal != "" {
		n.logger.Warn("traces are off: a setting is not supported",
			zap.String("code", "WG0081"), zap.String("setting", refusal))
	}
	if protocol == "" {
		return
	}
	if err := checkTraceEndpoint(os.Getenv); err != nil {
		n.logger.Warn("traces are off: a setting is not supported", zap.String("code", "WG0081"), zap.Error(err))
		return
	}
	if ignored := slices.DeleteFunc(traceExporters(os.Getenv), func(name string) bool { return name == "otlp" }); len(ignored) > 0 {
		n.logger.Warn("unsupported trace exporters are ignored", zap.String("code", "WG0084"), zap.Strings("exporters", ignored))
	}
	// By itself the SDK prints as text what is wrong with its settings, and whatever a collector refuses.
	otel.SetErrorHandler(otel.ErrorHandlerFunc(n.reportTracing()))
	otel.SetLogger(logr.New(sdkLog{n.reportTracing()}))
	exporter, err := newExporter(ctx, protocol)
	if err != nil {
		otel.Handle(err)
		return
	}
	about, err := resource.New(ctx, resource.WithAttributes(
		attribute.String("service.name", "waggle"), attribute.String("service.version", n.config.Version),
		attribute.String("service.instance.id", n.config.Name),
	), resource.WithTelemetrySDK(), resource.WithFromEnv())
	if err != nil {
		otel.Handle(err)
	}
	provider := sdktrace.NewTracerProvider(sdktrace.WithBatcher(&spanExporter{SpanExporter: exporter, logger: n.logger}), sdktrace.WithResource(about))
	n.tracer = provider.Tracer("waggle", trace.WithInstrumentationVersion(n.config.Version))
	n.parts.undo("traces", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, lastSpans)
		defer cancel()
		_ = provider.Shutdown(ctx) // what a dead collector does not take is no failure of the broker
		return nil
	})
}

// reportTracing returns what logs the errors of the SDK, a few an hour: a collector may refuse something of each export.
func (n *Node) reportTracing() func(error) {
	logger := n.logger.WithOptions(zap.WrapCore(func(core zapcore.Core) zapcore.Core {
		return zapcore.NewSamplerWithOptions(core, time.Hour, 5, 0)
	}))
	return func(err error) {
		logger.Warn("trace export reports a problem", zap.String("code", "WG0082"),
			zap.Error(maskTraceError(err)))
	}
}

// newExporter does not connect: a collector that is away is found out when the first spans are sent.
func newExporter(ctx context.Context, protocol string) (sdktrace.SpanExporter, error) {
	const first, most, total = time.Second, 5 * time.Second, 10 * time.Second
	if protocol == protocolGRPC {
		return otlptracegrpc.New(ctx, otlptracegrpc.WithRetry(otlptracegrpc.RetryConfig{
			Enabled: true, InitialInterval: first, MaxInterval: most, MaxElapsedTime: total,
		}))
	}
	return otlptracehttp.New(ctx, otlptracehttp.WithRetry(otlptracehttp.RetryConfig{
		Enabled: true, InitialInterval: first, MaxInterval: most, MaxElapsedTime: total,
	}))
}

const (
	protocolHTTP = "http/protobuf"
	protocolGRPC = "grpc"
)

// traceProtocol decides by the variables of OpenTelemetry how traces are sent; empty means not at all. Traces are off unless
// an endpoint is set or the exporter is asked for by name. A refusal is a setting that this build cannot follow.
func traceProtocol(getenv func(string) string) (protocol, refusal string) {
	value := func(name string) string { return strings.ToLower(strings.TrimSpace(getenv(name))) }
	if value("OTEL_SDK_DISABLED") == "true" {
		return "", ""
	}
	switch exporters := traceExporters(getenv); {
	case slices.Contains(exporters, "none"):
		return "", ""
	case slices.Contains(exporters, "otlp"):
	case len(exporters) == 0:
		if value("OTEL_EXPORTER_OTLP_ENDPOINT") == "" && value("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT") == "" {
			return "", ""
		}
	default:
		return "", "OTEL_TRACES_EXPORTER=" + strings.Join(exporters, ",")
	}
	for _, name := range []string{"OTEL_EXPORTER_OTLP_TRACES_PROTOCOL", "OTEL_EXPORTER_OTLP_PROTOCOL"} {
		switch protocol := value(name); protocol {
		case "":
		case protocolHTTP, protocolGRPC:
			return protocol, ""
		default:
			return "", name + "=" + protocol
		}
	}
	return protocolHTTP, ""
}

// traceExporters returns the lower-case entries of the comma-separated OTEL_TRACES_EXPORTER.
func traceExporters(getenv func(string) string) []string {
	return strings.Fields(strings.ReplaceAll(strings.ToLower(getenv("OTEL_TRACES_EXPORTER")), ",", " "))
}

// spanExporter logs the first failure of a row, and its end. The SDK would log each one.
type spanExporter struct {
	sdktrace.SpanExporter
	logger  *zap.Logger
	failing atomic.Bool
}

// ExportSpans implements sdktrace.SpanExporter. Spans that cannot be sent are lost.
func (e *spanExporter) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	err := e.SpanExporter.ExportSpans(ctx, spans)
	switch failing := e.failing.Swap(err != nil); {
	case err != nil && !failing:
		e.logger.Warn("traces cannot be exported; they are lost until that works again", zap.String("code", "WG0083"),
			zap.Error(maskTraceError(err)))
	case err == nil && failing:
		e.logger.Info("traces are exported again")
	}
	return nil
}

// meshTrace returns the form in which a wake carries a traced push, or nil for none.
func meshTrace(push *broker.TracedPush) *mesh.Trace {
	if push == nil {
		return nil
	}

	carrier := propagation.MapCarrier{}
	context := trace.ContextWithSpanContext(context.Background(), trace.NewSpanContext(trace.SpanContextConfig{
		TraceID: push.TraceID, SpanID: push.SpanID, TraceFlags: trace.FlagsSampled,
	}))
	propagation.TraceContext{}.Inject(context, carrier)
	return &mesh.Trace{Traceparent: carrier.Get("traceparent"), First: push.First, Last: push.Last}
}

// tracedPush reverses meshTrace. It returns nil for a trace that is not sampled.
func tracedPush(carried *mesh.Trace) *broker.TracedPush {
	if carried == nil {
		return nil
	}

	carrier := propagation.MapCarrier{"traceparent": carried.Traceparent}
	from := trace.SpanContextFromContext(propagation.TraceContext{}.Extract(context.Background(), carrier))
	if !from.IsSampled() {
		return nil
	}
	return &broker.TracedPush{TraceID: from.TraceID(), SpanID: from.SpanID(), First: carried.First, Last: carried.Last}
}
