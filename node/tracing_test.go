package node_test

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	collectorpb "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// span is what a collector was sent, and by which broker.
type span struct {
	*tracepb.Span
	broker string
}

func (s span) linksTo(other span) bool {
	return slices.ContainsFunc(s.Links, func(l *tracepb.Span_Link) bool {
		return bytes.Equal(l.TraceId, other.TraceId) && bytes.Equal(l.SpanId, other.SpanId)
	})
}

func (s span) isChildOf(other span) bool {
	return bytes.Equal(s.TraceId, other.TraceId) && bytes.Equal(s.ParentSpanId, other.SpanId)
}

// traceCollector takes traces over OTLP.
type traceCollector struct {
	*httptest.Server
	collectorpb.UnimplementedTraceServiceServer
	mu    sync.Mutex // guards spans
	spans []span
}

func startCollector(t testing.TB) *traceCollector {
	t.Helper()
	c := &traceCollector{}
	c.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		request := &collectorpb.ExportTraceServiceRequest{}
		if err != nil || r.URL.Path != "/v1/traces" || proto.Unmarshal(body, request) != nil {
			http.Error(w, "no traces", http.StatusBadRequest)
			return
		}
		c.take(request)
		w.Header().Set("Content-Type", "application/x-protobuf")
	}))
	t.Cleanup(c.Close)
	return c
}

// Export implements the same over gRPC.
func (c *traceCollector) Export(_ context.Context, request *collectorpb.ExportTraceServiceRequest) (*collectorpb.ExportTraceServiceResponse, error) {
	c.take(request)
	return &collectorpb.ExportTraceServiceResponse{}, nil
}

func (c *traceCollector) take(request *collectorpb.ExportTraceServiceRequest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, resource := range request.ResourceSpans {
		broker := ""
		for _, a := range resource.Resource.Attributes {
			if a.Key == "service.instance.id" {
				broker = a.Value.GetStringValue()
			}
		}
		for _, scope := range resource.ScopeSpans {
			for _, s := range scope.Spans {
				c.spans = append(c.spans, span{s, broker})
			}
		}
	}
}

// await returns the first span for which holds is true.
func (c *traceCollector) await(t testing.TB, what string, holds func(span) bool) (found span) {
	t.Helper()
	testkit.Eventually(t, "the collector has "+what, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		at := slices.IndexFunc(c.spans, holds)
		if at >= 0 {
			found = c.spans[at]
		}
		return at >= 0
	})
	return found
}

func tracedPush(t testing.TB, m *testkit.Member, queue, traceID, flags string) {
	t.Helper()
	got := testkit.Call(
		t,
		http.MethodPost,
		m.URL+"/api/v1/push",
		fmt.Sprintf(`{"items":[{"queue":%q,"payload":1}]}`, queue),
		"traceparent",
		"00-"+traceID+"-00f067aa0ba902b7-"+flags,
	)
	require.Less(t, got.Status, 300, got.Body)
}

func TestATraceLeadsFromAPushToAPopOnAnotherBroker(t *testing.T) {
	t.Parallel()
	traces := startCollector(t)
	c := testkit.StartCluster(
		t,
		pgtest.New(t).URL,
		2,
		"OTEL_EXPORTER_OTLP_ENDPOINT="+traces.URL,
		"OTEL_BSP_SCHEDULE_DELAY=20",
	)
	c.AwaitMesh(t)
	c.AwaitInterest(t)
	const unsampled, sampled = "4bf92f3577b34da6a3ce929d0e0e4735", "4bf92f3577b34da6a3ce929d0e0e4736"
	tracedPush(t, c[0], "elsewhere", unsampled, "00")
	done := popBeside(t, testkit.NewClient(t, c[1].URL), client.PopRequest{Queue: "jobs", Wait: true})
	c[1].AwaitParked(t, 1)
	c.AwaitInterest(t)
	tracedPush(t, c[0], "jobs", sampled, "01")
	got := <-done
	require.NoError(t, got.err)
	require.Len(t, got.answer.Messages, 1)
	acked, err := testkit.NewClient(t, c[1].URL).AckBatch(t.Context(), "", got.answer.Completed())
	require.NoError(t, err)
	require.True(t, acked[0].Success)

	push := traces.await(t, "the push in its caller's trace", func(s span) bool {
		return s.Name == "POST /api/v1/push" && hex.EncodeToString(s.TraceId) == sampled && hex.EncodeToString(s.ParentSpanId) == "00f067aa0ba902b7"
	})
	require.Equal(t, "broker-1", push.broker)
	traces.await(t, "the flush of the push", func(s span) bool {
		return s.Name == "flush" && s.broker == "broker-1" && s.isChildOf(push)
	})
	traces.await(t, "the wake that reached the other broker", func(s span) bool {
		return s.Name == "wake" && s.broker == "broker-2" && s.isChildOf(push)
	})
	pop := traces.await(t, "the pop with a link to the push", func(s span) bool {
		return s.Name == "GET /api/v1/pop/queue/:queue" && s.broker == "broker-2" && s.linksTo(push)
	})
	traces.await(t, "the flush of the claim", func(s span) bool { return s.Name == "flush" && s.isChildOf(pop) })
	ack := traces.await(t, "the ack", func(s span) bool { return s.Name == "POST /api/v1/ack/batch" })
	traces.await(t, "the flush of the ack", func(s span) bool { return s.Name == "flush" && s.isChildOf(ack) })
	moved := testkit.Call(
		t,
		http.MethodPost,
		c[0].URL+"/api/v1/transaction",
		`{"operations":[{"type":"push","queue":"jobs","payload":2}]}`,
	)
	require.Equal(t, http.StatusOK, moved.Status, moved.Body)
	transaction := traces.await(t, "the transaction", func(s span) bool { return s.Name == "POST /api/v1/transaction" })
	traces.await(t, "the flush of the transaction", func(s span) bool { return s.Name == "flush" && s.isChildOf(transaction) })
	traces.mu.Lock()
	defer traces.mu.Unlock()
	for _, s := range traces.spans {
		require.NotEqual(t, unsampled, hex.EncodeToString(s.TraceId), "its caller did not want it: %s", s.Name)
	}
}

func TestTracesGoOverGRPCToo(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	traces, server := &traceCollector{}, grpc.NewServer()
	collectorpb.RegisterTraceServiceServer(server, traces)
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	t.Cleanup(func() {
		server.Stop()
		require.NoError(t, <-served)
	})
	c := testkit.StartCluster(t, pgtest.New(t).URL, 1, "OTEL_EXPORTER_OTLP_ENDPOINT=http://"+listener.Addr().String(),
		"OTEL_EXPORTER_OTLP_PROTOCOL=grpc", "OTEL_BSP_SCHEDULE_DELAY=20")
	tracedPush(t, c[0], "jobs", "4bf92f3577b34da6a3ce929d0e0e4736", "01")
	traces.await(t, "the push", func(s span) bool { return s.Name == "POST /api/v1/push" })
}

// The collector never responds and exports do not time out, so a push or a stop that waited for one would hang.
func TestADeadCollectorDelaysNobody(t *testing.T) {
	t.Parallel()
	collector, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = collector.Close() })

	c := testkit.StartCluster(
		t,
		pgtest.New(t).URL,
		1,
		"OTEL_EXPORTER_OTLP_ENDPOINT=http://"+collector.Addr().String(),
		"OTEL_EXPORTER_OTLP_TIMEOUT=3600000",
		"OTEL_BSP_EXPORT_TIMEOUT=3600000",
		"OTEL_BSP_SCHEDULE_DELAY=20",
		"OTEL_BSP_MAX_QUEUE_SIZE=8",
		"OTEL_BSP_MAX_EXPORT_BATCH_SIZE=4",
	)
	for range 30 { // more spans than the queue and one export hold
		tracedPush(t, c[0], "jobs", "4bf92f3577b34da6a3ce929d0e0e4736", "01")
	}
	c[0].Signal(syscall.SIGTERM)
	require.Zero(t, c[0].ExitCode(t, testkit.Timeout))
}
