package client

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// With package rawsocket, the runtime's monitor would sleep through the arrival of a job. It would not preempt a
// handler that computes, and the job's lease would not be renewed.
func TestTheDefaultTransportUsesOrdinarySockets(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = listener.Close() }()

	dialed, err := newTransport().DialContext(t.Context(), "tcp", listener.Addr().String())
	require.NoError(t, err)
	defer func() { _ = dialed.Close() }()

	require.IsType(t, &net.TCPConn{}, dialed)
}
