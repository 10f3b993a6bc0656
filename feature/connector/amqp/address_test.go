package amqp

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
	"waggle/internal/testkit/rabbittest"
)

func TestRealRabbitMQRoutesByAddress(t *testing.T) {
	t.Parallel()
	server := rabbittest.New(t)
	server.Start(t)
	q := declare(t, server, "classic", nil)
	s := openSender(t, server.URL, "").(sender)

	good := connector.Message{Address: t.Name(), Topic: "ignored", Body: []byte("1")}
	require.NoError(t, s.Send(t.Context(), good))
	first := <-s.idle
	s.release(first)

	for range 3 {
		err := s.Send(t.Context(), connector.Message{Address: "unbound"})
		requireFailure(t, err, `the key "unbound"`, false)
		require.NoError(t, s.Send(t.Context(), good))
	}
	q.await(t, 0, 4)

	last := <-s.idle
	s.release(last)
	require.Same(t, first, last, "an unroutable message costs no connection")
}
