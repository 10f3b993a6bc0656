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

	"waggle/api/internal/web"
	"waggle/feature/connector/inbound"
)

// takingSources store every request.
type takingSources struct{ Connectors }

func (takingSources) BodyLimit(string) (int64, error) { return 1 << 20, nil }

func (takingSources) Accept(context.Context, inbound.Request) (inbound.Reply, error) {
	return inbound.Reply{Status: inbound.Stored}, nil
}

// setupSources returns a server that has only HTTP sources, and their memory.
func setupSources(t *testing.T, bytes int64) (*fixture, *inbound.Memory) {
	f := setup(t)
	sources := &connectorHandlers{connectors: takingSources{}, inbound: inbound.NewMemory(bytes)}
	f.server.router = web.NewRouter(sources.connectorRoutes())
	return f, sources.inbound
}

func TestAFloodedSourceLeavesRoomForOthers(t *testing.T) {
	t.Parallel()
	f, memory := setupSources(t, 1<<20)

	for range 50 { // each returns its memory
		require.Equal(t, http.StatusAccepted, f.do("POST", "/inbox/flooded", "1").Code)
	}
	for range 50 {
		_, _ = memory.Lease("flooded") // the later ones are refused
	}

	refused := f.do("POST", "/inbox/flooded", "1")
	require.Equal(t, http.StatusTooManyRequests, refused.Code)
	require.Equal(t, "1", refused.Header().Get("Retry-After"))
	require.Equal(t, http.StatusAccepted, f.do("POST", "/inbox/other", "1").Code)
}

func TestSlowUploadsDoNotUseUpTheShareOfASource(t *testing.T) {
	t.Parallel()
	f, _ := setupSources(t, 200<<10) // the share holds one request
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
