package nats

import (
	"context"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
	"waggle/feature/connector/address"
)

func TestABadSubjectOfATemplateFailsBeforeTheTimeout(t *testing.T) {
	t.Parallel()
	server := newServer(t, "s.denied")
	_, err := server.js.Conn().SubscribeSync("listener")
	require.NoError(t, err)
	require.NoError(t, server.js.Conn().Flush())

	template, err := address.Parse(address.NATSSubject, "{{ topic }}")
	require.NoError(t, err)
	s, err := Driver.Open(&connector.Destination{Connection: server.connection(), Template: template, TimeoutMs: 500})
	require.NoError(t, err)
	t.Cleanup(s.Close)

	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	for subject, want := range map[string]string{
		"nobody":   `no NATS stream takes the subject "nobody"`,
		"listener": `no NATS stream takes the subject "listener"`,
		"s.denied": nats.ErrPermissionViolation.Error(),
	} {
		err := s.Send(ctx, connector.Message{ID: "1", Address: subject})
		require.ErrorContains(t, err, want)
		require.False(t, isPermanent(err))
		require.NoError(t, ctx.Err())
	}

	stream, err := server.js.Stream(ctx, "s")
	require.NoError(t, err)
	for _, subject := range []string{"s.a", "s.b"} {
		require.NoError(t, s.Send(ctx, connector.Message{ID: "1", Address: subject, Body: []byte(subject)}))

		stored, err := stream.GetLastMsgForSubject(ctx, subject)
		require.NoError(t, err)
		require.Equal(t, subject, string(stored.Data))
	}
	require.Empty(t, s.(*sender).pending.publishes)
}
