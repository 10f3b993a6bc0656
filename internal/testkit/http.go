package testkit

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
)

// NewClient returns a client of the given brokers, and closes it when the test ends.
func NewClient(t testing.TB, urls ...string) *client.Client {
	t.Helper()
	return NewClientOf(t, client.Config{URLs: urls, DownFor: 300 * time.Millisecond})
}

// NewClientOf is NewClient with a complete configuration. Tests choose their brokers, so the client learns no others.
func NewClientOf(t testing.TB, config client.Config) *client.Client {
	t.Helper()
	config.NoDiscovery = true
	return NewDiscoveringClient(t, config)
}

// NewDiscoveringClient is NewClientOf for a client that may learn other brokers.
func NewDiscoveringClient(t testing.TB, config client.Config) *client.Client {
	t.Helper()
	config.Logger = cmp.Or(config.Logger, slog.New(slog.DiscardHandler))
	c, err := client.New(config)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// Response is the result of a plain HTTP request.
type Response struct {
	Status int
	Body   string
	// Closes says that the broker wants the connection closed.
	Closes bool
}

// HTTPClient reuses no connection, so that none outlives its test. It does not verify certificates.
var HTTPClient = &http.Client{
	Transport: &http.Transport{
		DisableKeepAlives: true,
		TLSClientConfig:   &tls.Config{InsecureSkipVerify: true},
	},
	Timeout: time.Minute,
}

// Call makes one request; header fields come in pairs.
func Call(t testing.TB, method, url, body string, header ...string) Response {
	t.Helper()
	got, err := TryCall(t.Context(), method, url, body, header...)
	require.NoError(t, err)
	return got
}

// TryCall is Call for a request that may fail.
func TryCall(ctx context.Context, method, url, body string, header ...string) (Response, error) {
	return TryCallBy(ctx, HTTPClient, method, url, body, header...)
}

// TryCallBy is TryCall with another HTTP client.
func TryCallBy(ctx context.Context, by *http.Client, method, url, body string, header ...string) (Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return Response{}, err
	}
	for i := 0; i+1 < len(header); i += 2 {
		request.Header.Set(header[i], header[i+1])
	}
	response, err := by.Do(request)
	if err != nil {
		return Response{}, err
	}
	defer func() { _ = response.Body.Close() }()
	content, err := io.ReadAll(response.Body)
	return Response{response.StatusCode, string(content), response.Close}, err
}

// RawCall puts the path on the wire as it is, as some clients do.
func RawCall(t *testing.T, m *Member, method, path string) Response {
	t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(m.URL, "http://"))
	require.NoError(t, err)
	defer func() { _ = conn.Close() }()
	_, err = fmt.Fprintf(conn, "%s %s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n", method, path)
	require.NoError(t, err)
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	require.NoError(t, err)
	defer func() { _ = response.Body.Close() }()
	content, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return Response{response.StatusCode, string(content), response.Close}
}

// PostInbound posts a webhook and returns the response status. Headers come in pairs of name and value.
func PostInbound(t *testing.T, url, body string, headers ...string) int {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(body))
	require.NoError(t, err)
	for pair := range slices.Chunk(headers, 2) {
		request.Header.Set(pair[0], pair[1])
	}
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer func() { _ = response.Body.Close() }()
	return response.StatusCode
}
