package node

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestTracesAreOffUnlessTheVariablesAskForThem(t *testing.T) {
	t.Parallel()
	const endpoint = "OTEL_EXPORTER_OTLP_ENDPOINT"
	for _, test := range []struct {
		name              string
		set               map[string]string
		protocol, refusal string
	}{
		{"nothing is set", nil, "", ""},
		{"an endpoint", map[string]string{endpoint: "http://c:4318"}, "http/protobuf", ""},
		{"an endpoint for traces", map[string]string{"OTEL_EXPORTER_OTLP_TRACES_ENDPOINT": "http://c:4318/v1/traces"}, "http/protobuf", ""},
		{"the exporter alone", map[string]string{"OTEL_TRACES_EXPORTER": "otlp"}, "http/protobuf", ""},
		{"no exporter", map[string]string{endpoint: "http://c:4318", "OTEL_TRACES_EXPORTER": "none"}, "", ""},
		{"the SDK disabled", map[string]string{endpoint: "http://c:4318", "OTEL_SDK_DISABLED": "True"}, "", ""},
		{"gRPC", map[string]string{endpoint: "http://c:4317", "OTEL_EXPORTER_OTLP_PROTOCOL": "grpc"}, "grpc", ""},
		{
			"gRPC, but not for traces",
			map[string]string{endpoint: "http://c:4317", "OTEL_EXPORTER_OTLP_PROTOCOL": "grpc", "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL": "http/protobuf"},
			"http/protobuf", "",
		},
		{"a list with otlp", map[string]string{"OTEL_TRACES_EXPORTER": "console, OTLP,"}, "http/protobuf", ""},
		{"a list with none", map[string]string{"OTEL_TRACES_EXPORTER": "otlp,none"}, "", ""},
		{"a list without otlp", map[string]string{"OTEL_TRACES_EXPORTER": "console, zipkin"}, "", "OTEL_TRACES_EXPORTER=console,zipkin"},
		{"another exporter", map[string]string{"OTEL_TRACES_EXPORTER": "zipkin"}, "", "OTEL_TRACES_EXPORTER=zipkin"},
		{
			"another protocol",
			map[string]string{endpoint: "http://c:4318", "OTEL_EXPORTER_OTLP_PROTOCOL": "http/json"},
			"", "OTEL_EXPORTER_OTLP_PROTOCOL=http/json",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			protocol, refusal := traceProtocol(func(name string) string { return test.set[name] })
			require.Equal(t, test.protocol, protocol)
			require.Equal(t, test.refusal, refusal)
		})
	}
}

// moody is a collector that answers what it was told to.
type moody struct {
	sdktrace.SpanExporter
	err error
}

func (m *moody) ExportSpans(context.Context, []sdktrace.ReadOnlySpan) error { return m.err }

func TestADeadCollectorIsOneLineInTheLog(t *testing.T) {
	t.Parallel()
	core, said := observer.New(zap.InfoLevel)
	collector := &moody{}
	exporter := &spanExporter{SpanExporter: collector, logger: zap.New(core)}
	for _, err := range []error{nil, errors.New("refused"), errors.New("refused"), errors.New("refused"), nil, nil} {
		collector.err = err
		require.NoError(t, exporter.ExportSpans(t.Context(), nil), "the SDK would log it again")
	}
	require.Equal(t, 2, said.Len())
	require.Equal(t, "WG0083", said.All()[0].ContextMap()["code"])
	require.Equal(t, "traces are exported again", said.All()[1].Message)
}
