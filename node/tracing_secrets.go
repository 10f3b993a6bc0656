package node

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"github.com/go-logr/logr"

	"waggle/internal/lib/secreturl"
)

func traceEndpoint(getenv func(string) string) string {
	specific := strings.TrimSpace(getenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"))
	return cmp.Or(specific, strings.TrimSpace(getenv("OTEL_EXPORTER_OTLP_ENDPOINT")))
}

// checkTraceEndpoint refuses an endpoint with mistyped credentials. Other mistakes are left to the SDK.
func checkTraceEndpoint(getenv func(string) string) error {
	endpoint := traceEndpoint(getenv)
	if !strings.Contains(endpoint, "@") {
		return nil
	}

	parsed, err := secreturl.Parse(endpoint)
	if err != nil || parsed.Opaque != "" {
		return fmt.Errorf("the OTLP endpoint: %w", secreturl.ErrMalformed)
	}
	return nil
}

// maskTraceError masks the endpoint, and the proxies, which the exporters take from the environment by themselves.
func maskTraceError(err error) error {
	urls := []string{traceEndpoint(os.Getenv)}
	for _, name := range []string{"HTTP_PROXY", "http_proxy", "HTTPS_PROXY", "https_proxy"} {
		urls = append(urls, os.Getenv(name))
	}
	return secreturl.NewMask(urls...).Error(err)
}

// sdkLog takes the log of the OpenTelemetry SDK, which would print a malformed endpoint or header to standard error.
// It reports only the fixed text of each error.
type sdkLog struct{ report func(error) }

// Error implements logr.LogSink.
func (l sdkLog) Error(_ error, message string, _ ...any) {
	l.report(fmt.Errorf("an OTEL_* variable is invalid (%s); percent-encode special characters in it", message))
}

// Init implements logr.LogSink.
func (sdkLog) Init(logr.RuntimeInfo) {}

// Enabled implements logr.LogSink. Errors do not depend on it.
func (sdkLog) Enabled(int) bool { return false }

// Info implements logr.LogSink.
func (sdkLog) Info(int, string, ...any) {}

// WithValues implements logr.LogSink.
func (l sdkLog) WithValues(...any) logr.LogSink { return l }

// WithName implements logr.LogSink.
func (l sdkLog) WithName(string) logr.LogSink { return l }
