package rawsocket_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/nettest"

	"waggle/internal/lib/rawsocket"
)

// connect returns both ends of a connection.
func connect() (dialed, accepted net.Conn, stop func(), err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, nil, err
	}
	defer func() { _ = listener.Close() }()

	dialed, err = net.Dial("tcp", listener.Addr().String())
	if err != nil {
		return nil, nil, nil, err
	}
	accepted, err = rawsocket.Listener(listener).Accept()
	stop = func() {
		_ = dialed.Close()
		_ = accepted.Close()
	}
	return rawsocket.Conn(dialed), accepted, stop, err
}

func pair(t *testing.T) (dialed, accepted net.Conn) {
	t.Parallel()
	dialed, accepted, stop, err := connect()
	require.NoError(t, err)
	t.Cleanup(stop)
	return dialed, accepted
}

func TestAConnectionKeepsTheContractOfPackageNet(t *testing.T) {
	nettest.TestConn(t, connect)
}

func TestWritesOfAnySizeArriveWholeThroughASmallBuffer(t *testing.T) {
	dialed, accepted := pair(t)
	require.NoError(t, dialed.(interface{ SetWriteBuffer(int) error }).SetWriteBuffer(32<<10))

	var sent bytes.Buffer
	go func() {
		defer func() { _ = dialed.Close() }()
		for _, size := range []int{0, 1, 200_000, 256 << 10, 256<<10 + 1} {
			data := make([]byte, size)
			for i := range data {
				data[i] = byte(i % 251)
			}
			sent.Write(data)
			n, err := dialed.Write(data)
			assert.NoError(t, err)
			assert.Equal(t, size, n)
		}
	}()

	received, err := io.ReadAll(accepted)
	require.NoError(t, err)
	require.True(t, bytes.Equal(sent.Bytes(), received))
}

// Package net/http tells a client that has left by the operation in the error.
func TestErrorsAreThoseOfPackageNet(t *testing.T) {
	dialed, accepted := pair(t)
	requireFailure := func(operation string, cause error, call func([]byte) (int, error)) {
		n, err := call(make([]byte, 1))
		require.Zero(t, n)
		require.ErrorIs(t, err, cause)
		failure, _ := errors.AsType[*net.OpError](err)
		require.Equal(t, operation, failure.Op)
	}

	require.NoError(t, accepted.SetDeadline(time.Unix(1, 0)))
	requireFailure("read", os.ErrDeadlineExceeded, accepted.Read)
	requireFailure("write", os.ErrDeadlineExceeded, accepted.Write)
	require.NoError(t, accepted.SetDeadline(time.Time{}))

	require.NoError(t, dialed.(interface{ SetLinger(int) error }).SetLinger(0))
	require.NoError(t, dialed.Close())
	requireFailure("read", syscall.ECONNRESET, accepted.Read)
	requireFailure("write", syscall.EPIPE, accepted.Write)
	requireFailure("read", net.ErrClosed, dialed.Read)
}
