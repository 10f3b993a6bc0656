package kafkatest

import (
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// responseTimeout fails a test whose response never comes.
const responseTimeout = time.Minute

// Conn sends requests exactly as given, without retries or version negotiation.
type Conn struct {
	net.Conn
	t testing.TB
	// ClientID is sent with each request. The default is "test".
	ClientID string
}

// Dial connects to a listener. The connection closes when the test ends.
func Dial(t testing.TB, address string) *Conn {
	t.Helper()
	socket, err := net.Dial("tcp", address)
	require.NoError(t, err)
	t.Cleanup(func() { _ = socket.Close() })
	return &Conn{Conn: socket, t: t}
}

// Send writes a request in the version that is set in it.
func (c *Conn) Send(request kmsg.Request) {
	c.t.Helper()
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID(cmp.Or(c.ClientID, "test")))
	_, err := c.Write(formatter.AppendRequest(nil, request, 1))
	require.NoError(c.t, err)
}

// Receive reads the response to a request that was sent earlier.
func (c *Conn) Receive(request kmsg.Request) kmsg.Response {
	c.t.Helper()
	require.NoError(c.t, c.SetReadDeadline(time.Now().Add(responseTimeout)))
	var size uint32
	require.NoError(c.t, binary.Read(c, binary.BigEndian, &size))
	frame := make([]byte, size)
	_, err := io.ReadFull(c, frame)
	require.NoError(c.t, err)

	reader := kbin.Reader{Src: frame}
	reader.Int32()
	response := request.ResponseKind()
	if response.IsFlexible() && response.Key() != kmsg.ApiVersions.Int16() {
		kmsg.SkipTags(&reader)
	}
	require.NoError(c.t, response.ReadFrom(reader.Src))
	return response
}

// Do sends a request and returns its response.
func Do[R kmsg.Response](c *Conn, request kmsg.Request) R {
	c.t.Helper()
	c.Send(request)
	return c.Receive(request).(R)
}

// RequireClosed fails the test unless the broker closes the connection without sending anything more.
func (c *Conn) RequireClosed() {
	c.t.Helper()
	require.NoError(c.t, c.SetReadDeadline(time.Now().Add(responseTimeout)))
	n, err := c.Read(make([]byte, 1))
	require.Zero(c.t, n, "the broker sent more")

	var failure net.Error
	if errors.As(err, &failure) {
		require.False(c.t, failure.Timeout(), "the connection is still open")
	}
}
