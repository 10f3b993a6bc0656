package kafka_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka"
	"waggle/internal/testkit"
)

const connMemory = "waggle_kafka_request_memory_bytes"

func TestAnnouncedRequestsDoNotStarveOthers(t *testing.T) {
	t.Parallel()
	server := newStubServer(t, kafka.Config{Limits: kafka.Limits{RequestBytes: 8 << 20, Transfer: time.Hour}})
	for _, size := range []uint32{4 << 20, 4 << 20, 4 << 20, 100 << 20, 100 << 20} {
		connWrite(t, server.dial(), connAnnounce(connProduce(0), size))
	}
	testkit.Eventually(t, "one has a reservation", func() bool { return server.metric(connMemory, "") > 0 })

	// The request is larger than the whole budget, and is read in chunks.
	request := connProduce(9 << 20)
	records := request.Topics[0].Partitions[0].Records
	for i := range records {
		records[i] = byte(i % 251)
	}
	conn := server.dial()
	go func() { _, _ = conn.Write(connFrame(request)) }()

	produce := server.next()
	require.True(t, string(records) == string(produce.request.(*kmsg.ProduceRequest).Topics[0].Partitions[0].Records))
	produce.respond()
	conn.Receive(request)
	testkit.Eventually(t, "its memory is free", func() bool { return server.metric(connMemory, "") <= 4<<20 })
}

func TestRequestsWaitForTheSharedBudget(t *testing.T) {
	t.Parallel()
	server := newStubServer(t, kafka.Config{Limits: kafka.Limits{RequestBytes: 1, Transfer: 500 * time.Millisecond}})
	server.dial().Send(connProduce(70 << 10))
	first := server.next()

	// Both are too large for the allowance of a connection: one by its bytes, and one by what decoding may take.
	heartbeat := &kmsg.HeartbeatRequest{Group: string(make([]byte, 1000))}
	for i, request := range []kmsg.Request{connProduce(70 << 10), heartbeat} {
		server.dial().Send(request)
		server.awaitClosed("memory", i+1)
	}
	server.roundTrip(server.dial(), &kmsg.HeartbeatRequest{})

	first.respond()
	server.roundTrip(server.dial(), connProduce(70<<10))
}

func TestReadingAheadIsLimited(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ size, ahead int }{
		"by count": {size: 1, ahead: 32},
		"by bytes": {size: 7 << 20, ahead: 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := newStubServer(t, kafka.Config{})
			conn := server.dial()
			go func() {
				for range c.ahead + 1 {
					_, _ = conn.Write(connFrame(connProduce(c.size)))
				}
			}()

			first := server.next()
			for range c.ahead - 1 {
				server.next()
			}
			require.Never(t, func() bool { return len(server.started) > 0 }, 200*time.Millisecond, 10*time.Millisecond)

			first.respond()
			server.next()
		})
	}
}

func TestLargeResponsesAreLimitedInTotal(t *testing.T) {
	t.Parallel()
	server := newStubServer(t, kafka.Config{Limits: kafka.Limits{ResponseBytes: 1 << 20}})
	slow, refused := server.dial(), server.dial()
	slow.Send(&kmsg.JoinGroupRequest{})
	server.next().finish(connLargeResponse(), false)
	_, err := slow.Read(make([]byte, 1))
	require.NoError(t, err)

	refused.Send(&kmsg.JoinGroupRequest{})
	server.next().finish(connLargeResponse(), false)
	refused.RequireClosed()
	server.awaitClosed("memory", 1)
	server.roundTrip(server.dial(), &kmsg.HeartbeatRequest{})
}
