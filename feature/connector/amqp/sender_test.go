package amqp

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"

	"waggle/broker/segment"
	"waggle/feature/connector"
	"waggle/internal/testkit"
	"waggle/internal/testkit/rabbittest"
)

func openSender(t *testing.T, url, exchange string) connector.Sender {
	s, err := Driver.Open(&connector.Destination{URL: connector.Secret(url), Exchange: exchange, RoutingKey: "{topic}"})
	require.NoError(t, err)
	t.Cleanup(s.Close)
	return s
}

func sendWithin(t *testing.T, timeout time.Duration, s connector.Sender, m connector.Message) error {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	return s.Send(ctx, m)
}

func requireFailure(t *testing.T, err error, cause string, permanent bool) {
	t.Helper()
	require.ErrorContains(t, err, cause)
	failure, classified := errors.AsType[*connector.SendError](err)
	require.Equal(t, permanent, classified && failure.Permanent, err)
}

// silentServer returns the URL of a port that takes connections and never responds.
func silentServer(t *testing.T) string {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	return "amqp://" + listener.Addr().String()
}

func TestNamesHaveAtMost255Bytes(t *testing.T) {
	t.Parallel()
	s := openSender(t, silentServer(t), "")
	long := strings.Repeat("é", 128)

	err := sendWithin(t, time.Millisecond, s, connector.Message{Topic: long})
	requireFailure(t, err, "the routing key has 256 bytes", true)
	err = sendWithin(t, time.Millisecond, s, connector.Message{Topic: long[1:]})
	requireFailure(t, err, "connect to RabbitMQ", false)

	_, err = Driver.Open(&connector.Destination{Exchange: long})
	require.ErrorContains(t, err, "exchange must have at most 255 bytes")
}

func TestASilentServerIsATimeout(t *testing.T) {
	t.Parallel()
	err := sendWithin(t, 50*time.Millisecond, openSender(t, silentServer(t), ""), connector.Message{})
	require.ErrorIs(t, err, context.DeadlineExceeded)
}

// The subtests freeze and block their server, so they run in sequence.
func TestRabbitMQDestination(t *testing.T) {
	t.Parallel()
	const maxSize = 65536
	server := rabbittest.New(t, fmt.Sprint("max_message_size ", maxSize))
	process := server.Start(t)
	s := openSender(t, server.URL, "")

	t.Run("a confirmed message is in its queue", func(t *testing.T) {
		q := declare(t, server, "quorum", nil)
		m := connector.Message{ID: "m", Topic: t.Name(), Header: http.Header{"H": {"v"}}, Body: make([]byte, maxSize)}
		require.NoError(t, s.Send(t.Context(), m))

		d, found, err := q.channel.Get(t.Name(), true)
		require.NoError(t, err)
		require.True(t, found)
		require.Equal(t, []any{"m", "v", amqp.Persistent}, []any{d.MessageId, d.Headers["H"], d.DeliveryMode})
	})

	t.Run("bytes and exact headers arrive unchanged", func(t *testing.T) {
		q := declare(t, server, "classic", nil)
		exact := &connector.Exact{Headers: []segment.Header{
			{Name: []byte("h"), Value: []byte("1")}, {Name: []byte("h"), Value: []byte{0xff}}, {Name: []byte("null")},
		}}
		m := connector.Message{Topic: t.Name(), Body: []byte{0, 0xff}, ContentType: "image/png", Exact: exact}
		require.NoError(t, s.Send(t.Context(), m))

		d, found, err := q.channel.Get(t.Name(), true)
		require.NoError(t, err)
		require.True(t, found)
		require.Equal(t, m.Body, d.Body)
		require.Equal(t, "image/png", messageOf(d).ContentType)
		require.Equal(t, amqp.Table{"h": []any{"1", []byte{0xff}}, "null": nil}, d.Headers)
	})

	t.Run("a fixed Content-Type replaces the message's", func(t *testing.T) {
		q := declare(t, server, "classic", nil)
		fixed, err := Driver.Open(&connector.Destination{
			URL: connector.Secret(server.URL), RoutingKey: "{topic}",
			Headers: map[string]connector.Secret{"content-type": "text/csv"},
		})
		require.NoError(t, err)
		defer fixed.Close()
		require.NoError(t, fixed.Send(t.Context(), connector.Message{Topic: t.Name(), ContentType: "image/png"}))

		d, found, err := q.channel.Get(t.Name(), true)
		require.NoError(t, err)
		require.True(t, found)
		require.Equal(t, "text/csv", d.ContentType)
	})

	t.Run("each refusal names its cause", func(t *testing.T) {
		declare(t, server, "classic", amqp.Table{"x-max-length": 1, "x-overflow": "reject-publish"})
		m := connector.Message{Topic: t.Name()}

		for _, size := range []int{maxSize + 1, 8 << 20} {
			err := s.Send(t.Context(), connector.Message{Topic: t.Name(), Body: make([]byte, size)})
			requireFailure(t, err, "is larger than configured max size", true)
		}
		requireFailure(t, s.Send(t.Context(), connector.Message{Topic: "unbound"}), "unroutable", false)
		requireFailure(t, openSender(t, server.URL, "missing").Send(t.Context(), m), "no exchange 'missing'", false)
		requireFailure(t, openSender(t, server.URL+"missing", "").Send(t.Context(), m), "vhost", false)

		require.NoError(t, s.Send(t.Context(), m))
		requireFailure(t, s.Send(t.Context(), m), "queue is full", false)
	})

	t.Run("a send waits for its confirm", func(t *testing.T) {
		declare(t, server, "classic", nil)
		m := connector.Message{Topic: t.Name()}
		require.NoError(t, s.Send(t.Context(), m)) // leaves an open session

		process.Signal(syscall.SIGSTOP)
		defer process.Signal(syscall.SIGCONT)
		testkit.Eventually(t, "the server has stopped", func() bool {
			err := sendWithin(t, time.Second, s, m)
			return err != nil && strings.Contains(err.Error(), "did not confirm")
		})
	})

	t.Run("a resource alarm is named", func(t *testing.T) {
		declare(t, server, "classic", nil)
		m := connector.Message{Topic: t.Name()}

		server.Control(t, "set_vm_memory_high_watermark", "0")
		testkit.Eventually(t, "the error names the alarm", func() bool {
			err := sendWithin(t, time.Second, s, m)
			return err != nil && strings.Contains(err.Error(), "low on memory")
		})

		server.Control(t, "set_vm_memory_high_watermark", "0.6")
		require.NoError(t, sendWithin(t, testkit.Timeout, s, m))
	})
}
