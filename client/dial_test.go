package client

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/lib/rawsocket"
)

func TestTheDefaultTransportUsesRawSockets(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = listener.Close() }()

	plain, err := net.Dial("tcp", listener.Addr().String())
	require.NoError(t, err)
	defer func() { _ = plain.Close() }()

	dialed, err := newTransport().DialContext(t.Context(), "tcp", listener.Addr().String())
	require.NoError(t, err)
	defer func() { _ = dialed.Close() }()

	require.IsType(t, rawsocket.Conn(plain), dialed)
}
