package mesh

import (
	"io"
	"log"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The transport runs without memberlist here, so no read timeout can close the connection instead.
func TestStoppingEndsConnectionsThatSayNothing(t *testing.T) {
	t.Parallel()
	transport, err := listen("127.0.0.1", 0, log.New(t.Output(), "", 0))
	require.NoError(t, err)

	silent, err := net.Dial("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(transport.port())))
	require.NoError(t, err)
	t.Cleanup(func() { _ = silent.Close() })

	accepted := <-transport.StreamCh()
	t.Cleanup(func() { _ = accepted.Close() })

	require.NoError(t, transport.Shutdown())
	require.NoError(t, silent.SetReadDeadline(time.Now().Add(40*time.Second)))
	_, err = silent.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
}
