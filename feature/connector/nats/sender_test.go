package nats

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
)

func openSender(t *testing.T, connection connector.Connection, subject string) connector.Sender {
	sender, err := Driver.Open(&connector.Destination{Connection: connection, Subject: subject})
	require.NoError(t, err)
	t.Cleanup(sender.Close)
	return sender
}

func isPermanent(err error) bool {
	var failure *connector.SendError
	return errors.As(err, &failure) && failure.Permanent
}

func TestSizeLimitsArePermanentAndAFullStreamIsNot(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	server.putStream(jetstream.StreamConfig{
		Name: "s", Subjects: []string{"s.>"}, MaxMsgSize: 100_000, MaxMsgs: 1, Discard: jetstream.DiscardNew,
	})
	sender := openSender(t, server.connection(), "s.a")

	for _, m := range []connector.Message{
		{ID: "MaxMsgSize", Body: make([]byte, 100_001)},
		{ID: "max_payload", Body: make([]byte, 2<<20)},
		{ID: "header", Header: http.Header{"A": {strings.Repeat("x", 70_000)}}},
	} {
		err := sender.Send(t.Context(), m)
		require.True(t, isPermanent(err), "%s: %v", m.ID, err)
	}

	require.NoError(t, sender.Send(t.Context(), connector.Message{ID: "1"}))
	err := sender.Send(t.Context(), connector.Message{ID: "2"})
	require.ErrorContains(t, err, "maximum messages exceeded")
	require.False(t, isPermanent(err))
}

func TestSendErrorsNameTheirCause(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	wrong := server.connection()
	wrong.Password = "wrong"
	stopped := newServer(t)
	unreachable := stopped.connection()
	stopped.Stop()

	for want, sender := range map[string]connector.Sender{
		"check username and password":          openSender(t, wrong, "s.a"),
		"cannot connect to NATS":               openSender(t, unreachable, "s.a"),
		`no NATS stream takes the subject "z"`: openSender(t, server.connection(), "z"),
	} {
		err := sender.Send(t.Context(), connector.Message{ID: "1"})
		require.ErrorContains(t, err, want)
		require.False(t, isPermanent(err))
	}
}

// awaitSendError sends until the error is the expected one.
func awaitSendError(t *testing.T, sender connector.Sender, want error) {
	require.Eventually(t, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		return errors.Is(sender.Send(ctx, connector.Message{ID: "1"}), want)
	}, testTimeout, 10*time.Millisecond)
}

func TestADeniedSubjectIsNamed(t *testing.T) {
	t.Parallel()
	server := newServer(t, "s.a")
	awaitSendError(t, openSender(t, server.connection(), "s.a"), nats.ErrPermissionViolation)
}

func TestAPasswordThatChangesLaterIsNamed(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	sender := openSender(t, server.connection(), "s.a")
	require.NoError(t, sender.Send(t.Context(), connector.Message{ID: "1"}))

	server.Configure(accounts("changed"))
	server.administer("RELOAD", "")
	awaitSendError(t, sender, nats.ErrAuthorization)
}

func TestASenderReplacesAConnectionThatTheLibraryHasClosed(t *testing.T) {
	t.Parallel()
	s := openSender(t, newServer(t).connection(), "s.a")
	require.NoError(t, s.Send(t.Context(), connector.Message{ID: "1"}))

	s.(*sender).js.Conn().Close()
	require.NoError(t, s.Send(t.Context(), connector.Message{ID: "2"}))
}
