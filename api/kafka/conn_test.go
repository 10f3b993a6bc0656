package kafka_test

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka"
	"waggle/api/kafka/kafkatest"
	"waggle/broker"
	"waggle/internal/testkit"
)

// connAnnounce returns the start of a request that claims to have size bytes.
func connAnnounce(request kmsg.Request, size uint32) []byte {
	frame := connFrame(request)
	binary.BigEndian.PutUint32(frame, size)
	return frame[:12]
}

func TestABadRequestClosesOnlyItsConnection(t *testing.T) {
	t.Parallel()
	truncated := connFrame(&kmsg.HeartbeatRequest{Group: "group"})
	truncated = truncated[:len(truncated)-3]
	binary.BigEndian.PutUint32(truncated, uint32(len(truncated)-4))

	for name, c := range map[string]struct {
		bytes  []byte
		reason string
	}{
		"empty frame":     {[]byte{0, 0, 0, 0}, "malformed"},
		"truncated body":  {truncated, "malformed"},
		"negative size":   {[]byte{0xff, 0xff, 0xff, 0xff}, "oversized"},
		"HTTP":            {[]byte("GET / HTTP/1.1\r\n\r\n"), "oversized"},
		"TLS":             {[]byte{0x16, 3, 1, 2, 0}, "tls"},
		"over 100 MiB":    {connAnnounce(connProduce(0), 100<<20+1), "oversized"},
		"large heartbeat": {connAnnounce(&kmsg.HeartbeatRequest{}, 2<<20+1), "oversized"},
		"unknown type":    {connFrame(&kmsg.DescribeACLsRequest{}), "unsupported"},
		"newer version":   {connFrame(&kmsg.FetchRequest{Version: 5}), "unsupported"},
		"panic":           {connFrame(&kmsg.HeartbeatRequest{Group: "panic"}), "panic"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := newStubServer(t, kafka.Config{})
			other := server.dial()
			for range 2 {
				conn := server.dial()
				connWrite(t, conn, c.bytes)
				conn.RequireClosed()
			}

			server.awaitClosed(c.reason, 2)
			require.Equal(t, 1, server.logs.Len(), "the log is rate-limited")
			server.roundTrip(other, &kmsg.HeartbeatRequest{})
		})
	}
}

func TestEachRefusedVersionIsLoggedWithItsClientID(t *testing.T) {
	t.Parallel()
	server := newStubServer(t, kafka.Config{})
	from := func(clientID string, request kmsg.Request) []byte {
		return kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, request, 1)
	}
	fetch := &kmsg.FetchRequest{Version: 5}
	elect := &kmsg.ElectLeadersRequest{Version: 2}
	const noFetch = "version 5 of request type 1 (Fetch) is not supported; use versions 0 to 4"
	const noElect = "version 2 of request type 43 (ElectLeaders) is not supported"

	for i, c := range []struct {
		frame            []byte
		clientID, detail string
	}{
		{from("billing", fetch), "billing", noFetch},
		{from("billing", elect), "billing", noElect},
		{from("audit", fetch), "audit", noFetch},
		{from("a\xffb", fetch), "a?b", noFetch},
		{from(strings.Repeat("x", 30_000), fetch), strings.Repeat("x", 300), noFetch},
		{kmsg.NewRequestFormatter().AppendRequest(nil, fetch, 1), "", noFetch},
		{[]byte{0, 0, 0, 8, 0, 43, 0, 2, 0, 0, 0, 1}, "", noElect},
		{[]byte{0, 0, 0, 11, 0, 43, 0, 2, 0, 0, 0, 1, 0, 9, 'c'}, "c", noElect},
	} {
		conn := server.dial()
		connWrite(t, conn, c.frame)
		conn.RequireClosed()

		require.Equal(t, i+1, server.logs.Len())
		fields := server.logs.All()[i].ContextMap()
		require.Equal(t, c.clientID, fields["client_id"])
		require.Equal(t, c.detail, fields["detail"])
	}
}

func TestAPanicWhileRespondingClosesOnlyItsConnection(t *testing.T) {
	t.Parallel()
	server := newStubServer(t, kafka.Config{})
	conn := server.dial()
	conn.Send(connProduce(1 << 20))
	server.next().outcome <- func() (kmsg.Response, bool) { panic("in the handler") }

	conn.RequireClosed()
	server.awaitClosed("panic", 1)
	require.Zero(t, server.metric("waggle_kafka_request_memory_bytes", ""))
	server.roundTrip(server.dial(), &kmsg.HeartbeatRequest{})
}

func TestANewerApiVersionsIsAnsweredInVersion0(t *testing.T) {
	t.Parallel()
	server := newStubServer(t, kafka.Config{})
	conn := server.dial()
	conn.Send(&kmsg.ApiVersionsRequest{Version: 4})

	response := conn.Receive(&kmsg.ApiVersionsRequest{}).(*kmsg.ApiVersionsResponse)
	require.Equal(t, kerr.UnsupportedVersion.Code, response.ErrorCode)
	require.NotEmpty(t, response.ApiKeys)
	require.EqualValues(t, 1, server.metric("waggle_kafka_errors_total", "UNSUPPORTED_VERSION"))
	server.roundTrip(conn, &kmsg.HeartbeatRequest{})
}

func TestSlowClientsAreClosed(t *testing.T) {
	t.Parallel()
	const short, long = 50 * time.Millisecond, time.Hour
	for name, c := range map[string]struct {
		limits kafka.Limits
		bytes  []byte
	}{
		"no request":  {kafka.Limits{Setup: short, Transfer: long}, nil},
		"half a size": {kafka.Limits{Setup: long, Transfer: short}, []byte{0, 0}},
		"half a body": {kafka.Limits{Setup: long, Transfer: short}, connAnnounce(connProduce(0), 1000)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := newStubServer(t, kafka.Config{Limits: c.limits})
			conn := server.dial()
			connWrite(t, conn, c.bytes)
			conn.RequireClosed()
			server.awaitClosed("slow", 1)
		})
	}
}

// pipeListener accepts connections without buffers, so that a response waits until the client reads it.
type pipeListener struct {
	net.Listener
	accepted atomic.Bool
	server   net.Conn
}

func (l *pipeListener) Accept() (net.Conn, error) {
	if l.accepted.Swap(true) {
		return l.Listener.Accept()
	}
	return l.server, nil
}

func TestAClientThatDoesNotReadIsClosed(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	client, socket := net.Pipe()
	config := kafka.Config{Limits: kafka.Limits{Transfer: 50 * time.Millisecond}}
	server := newStubServerOn(t, config, &pipeListener{Listener: listener, server: socket})

	connWrite(t, client, connFrame(&kmsg.ApiVersionsRequest{}))
	server.awaitClosed("slow", 1)
}

func TestOnlyAConnectionWithoutRequestsIsIdle(t *testing.T) {
	t.Parallel()
	server := newStubServer(t, kafka.Config{Limits: kafka.Limits{Idle: 20 * time.Millisecond}})
	waiting := server.dial()
	waiting.Send(&kmsg.JoinGroupRequest{})
	join := server.next()

	for range 2 {
		idle := server.dial()
		kafkatest.Do[*kmsg.ApiVersionsResponse](idle, &kmsg.ApiVersionsRequest{})
		idle.RequireClosed()
	}
	require.NoError(t, join.ctx.Err())

	join.respond()
	waiting.Receive(join.request)
	waiting.RequireClosed()
	server.awaitClosed("idle", 3)
}

func TestConnectionsAreLimited(t *testing.T) {
	t.Parallel()
	server := newStubServer(t, kafka.Config{Limits: kafka.Limits{Connections: 1}})
	first := server.dial()
	server.roundTrip(first, &kmsg.HeartbeatRequest{})

	server.dial().RequireClosed()
	server.awaitClosed("too_many_connections", 1)

	require.NoError(t, first.Close())
	testkit.Eventually(t, "none is open", func() bool { return server.metric("waggle_kafka_connections", "") == 0 })
	server.roundTrip(server.dial(), &kmsg.HeartbeatRequest{})
}

type failingListener struct {
	net.Listener
	failures atomic.Int32
}

func (l *failingListener) Accept() (net.Conn, error) {
	if l.failures.Add(1) <= 3 {
		return nil, errors.New("too many open files")
	}
	return l.Listener.Accept()
}

func TestAcceptErrorsAreRetried(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server := newStubServerOn(t, kafka.Config{}, &failingListener{Listener: listener})

	server.roundTrip(server.dial(), &kmsg.HeartbeatRequest{})
	require.Equal(t, 1, server.logs.FilterMessageSnippet("cannot accept").Len())
}

func TestAHalfCloseEndsOnlyLongPolls(t *testing.T) {
	t.Parallel()
	server := newStubServer(t, kafka.Config{})
	conn := server.dial()
	requests := []kmsg.Request{&kmsg.FetchRequest{Version: 4}, &kmsg.JoinGroupRequest{}, connProduce(10)}
	for _, request := range requests {
		conn.Send(request)
	}
	require.NoError(t, conn.Conn.(*net.TCPConn).CloseWrite())

	conn.Receive(server.next().request)
	conn.Receive(server.next().request)
	produce := server.next()
	require.NoError(t, produce.ctx.Err())

	produce.respond()
	conn.Receive(produce.request)
	conn.RequireClosed()
}

func TestProduceWithoutAcksIsStoredAfterTheClientHasClosed(t *testing.T) {
	t.Parallel()
	p := producersOn(t, kafkatest.New(t, 1))
	const count = 100
	conn := kafkatest.Dial(t, p.cluster.Brokers[0].Address)
	for range count {
		request := unsequenced("1")
		request.Acks = 0
		conn.Send(request)
	}
	require.NoError(t, conn.Close())

	stored := 0
	testkit.Eventually(t, "all are stored", func() bool {
		stored += len(p.cluster.Brokers[0].Consume(t, broker.DefaultTenant, "t"))
		return stored == count
	})
}

func TestAClosingReplyIsNotLostToAReset(t *testing.T) {
	t.Parallel()
	server := newStubServer(t, kafka.Config{})
	conn := server.dial()
	conn.Send(&kmsg.JoinGroupRequest{})
	join := server.next()

	// The server stops reading ahead, so that input is unread when it closes.
	for range 40 {
		conn.Send(connProduce(1000))
	}
	join.finish(connLargeResponse(), true)

	require.Len(t, conn.Receive(join.request).(*kmsg.JoinGroupResponse).Members, 1)

	// A fast client can read the whole reply before a reset arrives.
	_, err := conn.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
	server.awaitClosed("request_failed", 1)
}

func TestDrainingFinishesStartedRequests(t *testing.T) {
	t.Parallel()
	server := newStubServer(t, kafka.Config{})
	idle, consumer, producer := server.dial(), server.dial(), server.dial()
	server.roundTrip(idle, &kmsg.HeartbeatRequest{})
	consumer.Send(&kmsg.FetchRequest{Version: 4})
	fetch := server.next()
	producer.Send(connProduce(10))
	produce := server.next()

	stopped := make(chan error, 1)
	go func() { stopped <- server.Shutdown(t.Context()) }()
	consumer.Receive(fetch.request)
	for _, conn := range []*kafkatest.Conn{consumer, idle} {
		conn.RequireClosed()
		require.NoError(t, conn.Close())
	}
	require.NoError(t, produce.ctx.Err())
	require.Empty(t, stopped)

	produce.respond()
	producer.Receive(produce.request)
	producer.RequireClosed()
	require.NoError(t, producer.Close())
	require.NoError(t, <-stopped)
}

func TestShutdownCancelsRequestsAtItsDeadline(t *testing.T) {
	t.Parallel()
	server := newStubServer(t, kafka.Config{})
	server.dial().Send(connProduce(10))
	produce := server.next()

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, server.Shutdown(ctx), context.Canceled)
	require.Error(t, produce.ctx.Err())
}
