package api

import (
	"bufio"
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/feature/connector/inbound"
)

// takingSources store every request.
type takingSources struct{ Connectors }

func (takingSources) Receive(context.Context, string, http.Header, []byte) (bool, error) {
	return true, nil
}

func TestAFloodedSourceLeavesRoomForOthers(t *testing.T) {
	t.Parallel()
	f := setup(t)
	f.server.parts.Connectors = takingSources{}
	f.server.router = newRouter(f.server.connectorRoutes())
	f.server.inbound = inbound.NewMemory(1 << 20)

	for range 50 { // each returns its memory
		require.Equal(t, http.StatusAccepted, f.do("POST", "/inbox/flooded", "1").Code)
	}
	for range 50 {
		_, _ = f.server.inbound.Lease("flooded") // the later ones are refused
	}

	refused := f.do("POST", "/inbox/flooded", "1")
	require.Equal(t, http.StatusTooManyRequests, refused.Code)
	require.Equal(t, "1", refused.Header().Get("Retry-After"))
	require.Equal(t, http.StatusAccepted, f.do("POST", "/inbox/other", "1").Code)
}

func TestSlowUploadsDoNotUseUpTheShareOfASource(t *testing.T) {
	t.Parallel()
	f := setup(t)
	f.server.parts.Connectors = takingSources{}
	f.server.router = newRouter(f.server.connectorRoutes())
	f.server.inbound = inbound.NewMemory(200 << 10) // the share holds one request
	server := httptest.NewServer(f.server)
	defer server.Close()

	slow, err := net.Dial("tcp", server.Listener.Addr().String())
	require.NoError(t, err)
	defer func() { _ = slow.Close() }()
	responses := bufio.NewReader(slow)
	nextStatus := func() int {
		response, err := http.ReadResponse(responses, nil)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		return response.StatusCode
	}

	const header = "POST /inbox/s HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\nContent-Length: 100\r\n\r\n"
	_, err = slow.Write([]byte(header))
	require.NoError(t, err)
	require.Equal(t, http.StatusContinue, nextStatus())

	accepted := func() bool { return f.do("POST", "/inbox/s", "1").Code == http.StatusAccepted }
	require.Eventually(t, accepted, 15*time.Second, 50*time.Millisecond)
	require.Equal(t, http.StatusTooManyRequests, nextStatus())
}
