package kafka_test

import (
	"context"
	"net"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"waggle/api/kafka"
	"waggle/api/kafka/kafkatest"
	"waggle/feature"
	"waggle/internal/testkit"
	"waggle/internal/testkit/porttest"
)

// stubServer is a listener whose requests the test finishes.
type stubServer struct {
	*kafka.Server
	t        *testing.T
	address  string
	registry *prometheus.Registry
	logs     *observer.ObservedLogs
	// started receives each request as soon as it has been read.
	started chan *stubRequest
}

// stubRequest waits until the test sends it an outcome, or until its context ends.
type stubRequest struct {
	ctx     context.Context
	sender  kafka.Sender
	request kmsg.Request
	outcome chan func() (kmsg.Response, bool)
}

func newStubServer(t *testing.T, config kafka.Config) *stubServer {
	t.Helper()
	listener, err := net.Listen("tcp", porttest.Address(t))
	require.NoError(t, err)
	return newStubServerOn(t, config, listener)
}

func newStubServerOn(t *testing.T, config kafka.Config, listener net.Listener) *stubServer {
	core, logs := observer.New(zap.InfoLevel)
	s := &stubServer{
		t:        t,
		address:  listener.Addr().String(),
		registry: prometheus.NewRegistry(),
		logs:     logs,
		started:  make(chan *stubRequest, 100),
	}
	config.Env = feature.Env{Logger: zap.New(core), Registerer: s.registry}
	s.Server = kafka.StartStub(config, listener, s.start)
	t.Cleanup(s.Close)
	return s
}

func (s *stubServer) start(ctx context.Context, who kafka.Sender, request kmsg.Request) func() (kmsg.Response, bool) {
	if heartbeat, ok := request.(*kmsg.HeartbeatRequest); ok && heartbeat.Group == "panic" {
		panic("in the reader")
	}

	stub := &stubRequest{ctx: ctx, sender: who, request: request, outcome: make(chan func() (kmsg.Response, bool), 1)}
	s.started <- stub
	return func() (kmsg.Response, bool) {
		select {
		case outcome := <-stub.outcome:
			return outcome()
		case <-ctx.Done():
			return request.ResponseKind(), false
		}
	}
}

func (s *stubServer) dial() *kafkatest.Conn { return kafkatest.Dial(s.t, s.address) }

// next returns the next request that the server has started.
func (s *stubServer) next() *stubRequest {
	s.t.Helper()
	testkit.Eventually(s.t, "a request has started", func() bool { return len(s.started) > 0 })
	return <-s.started
}

// roundTrip requires that a request is answered, and returns its sender.
func (s *stubServer) roundTrip(conn *kafkatest.Conn, request kmsg.Request) kafka.Sender {
	s.t.Helper()
	conn.Send(request)
	stub := s.next()
	stub.respond()
	conn.Receive(request)
	return stub.sender
}

func (r *stubRequest) respond() { r.finish(r.request.ResponseKind(), false) }

func (r *stubRequest) finish(response kmsg.Response, closes bool) {
	r.outcome <- func() (kmsg.Response, bool) { return response, closes }
}

// metric returns the sum of a counter or gauge over the series whose last label has that value, or over all.
func (s *stubServer) metric(name, label string) (sum float64) {
	families, err := s.registry.Gather()
	require.NoError(s.t, err)
	for _, family := range families {
		for _, series := range family.Metric {
			labels := series.Label
			if family.GetName() == name && (label == "" || labels[len(labels)-1].GetValue() == label) {
				sum += series.GetCounter().GetValue() + series.GetGauge().GetValue()
			}
		}
	}
	return sum
}

func (s *stubServer) awaitClosed(reason string, count int) {
	s.t.Helper()
	testkit.Eventually(s.t, "a connection has closed for the reason "+reason, func() bool {
		return s.metric("waggle_kafka_connections_closed_total", reason) == float64(count)
	})
}

func connFrame(request kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, request, 1)
}

func connWrite(t *testing.T, conn net.Conn, bytes []byte) {
	t.Helper()
	_, err := conn.Write(bytes)
	require.NoError(t, err)
}

// connProduce returns a Produce request with that many bytes of records.
func connProduce(size int) *kmsg.ProduceRequest {
	partition := kmsg.ProduceRequestTopicPartition{Records: make([]byte, size)}
	topic := kmsg.ProduceRequestTopic{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{partition}}
	return &kmsg.ProduceRequest{Version: 3, Topics: []kmsg.ProduceRequestTopic{topic}}
}

// connLargeResponse returns a response that socket buffers cannot hold.
func connLargeResponse() *kmsg.JoinGroupResponse {
	return &kmsg.JoinGroupResponse{Members: []kmsg.JoinGroupResponseMember{{ProtocolMetadata: make([]byte, 24<<20)}}}
}
