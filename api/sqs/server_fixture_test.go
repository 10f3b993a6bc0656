package sqs

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/api/sqs/action"
	"waggle/api/sqs/protocol"
	"waggle/feature"
	"waggle/internal/testkit/porttest"
)

// eventTimeout bounds the wait for something that must happen.
const eventTimeout = 20 * time.Second

// listenerFixture is a listener whose action layer is the test's.
type listenerFixture struct {
	*Server
	t       *testing.T
	address string
	client  *http.Client
}

func newListener(t *testing.T, do actionFunc, change ...func(*Config, *limits)) *listenerFixture {
	config := Config{Env: feature.Env{Logger: zap.NewNop(), Registerer: prometheus.NewRegistry()}}
	limits := defaultLimits
	limits.headerTimeout = time.Hour
	for _, edit := range change {
		edit(&config, &limits)
	}

	listener, err := net.Listen("tcp", porttest.Address(t))
	require.NoError(t, err)
	server := start(config, limits, do, listener)
	t.Cleanup(server.Close)

	client := &http.Client{Transport: &http.Transport{}, Timeout: eventTimeout}
	t.Cleanup(client.CloseIdleConnections)
	return &listenerFixture{Server: server, t: t, address: listener.Addr().String(), client: client}
}

// echoBase responds with the base of queue URLs.
func echoBase(_ context.Context, caller *action.Caller, _ any) (action.Result, *protocol.Error) {
	return action.Result{Output: &protocol.QueueURL{QueueURL: caller.BaseURL}}, nil
}

// messageOf returns a receive's result with a body of this size, which reports its calls of Done.
func messageOf(size int, done chan<- bool) action.Result {
	return action.Result{
		Output: &protocol.Received{Messages: []protocol.Message{{Body: strings.Repeat("x", size)}}},
		Done:   func(written bool) { done <- written },
	}
}

type reply struct {
	status int
	header http.Header
	closes bool
	body   string
}

// send makes a request. headers alternates names and values.
func (f *listenerFixture) send(method, path, body string, headers ...string) reply {
	f.t.Helper()
	r, err := http.NewRequestWithContext(f.t.Context(), method, "http://"+f.address+path, strings.NewReader(body))
	require.NoError(f.t, err)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	r.Host = r.Header.Get("Host")
	if r.Header.Get("Transfer-Encoding") != "" {
		r.ContentLength = -1
	}

	response, err := f.client.Do(r)
	require.NoError(f.t, err)
	defer func() { _ = response.Body.Close() }()
	return f.replyOf(response)
}

func (f *listenerFixture) post(body string, headers ...string) reply {
	f.t.Helper()
	return f.send(http.MethodPost, "/", body, headers...)
}

func (f *listenerFixture) replyOf(response *http.Response) reply {
	body, err := io.ReadAll(response.Body)
	require.NoError(f.t, err)
	return reply{response.StatusCode, response.Header, response.Close, string(body)}
}

// dial opens a connection and writes text to it.
func (f *listenerFixture) dial(text string) net.Conn {
	conn, err := net.Dial("tcp", f.address)
	require.NoError(f.t, err)
	f.t.Cleanup(func() { _ = conn.Close() })
	require.NoError(f.t, conn.SetDeadline(time.Now().Add(eventTimeout)))

	if text != "" {
		_, err = io.WriteString(conn, text)
		require.NoError(f.t, err)
	}
	return conn
}

func (f *listenerFixture) read(conn net.Conn) reply {
	f.t.Helper()
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	require.NoError(f.t, err)
	defer func() { _ = response.Body.Close() }()
	return f.replyOf(response)
}

func (f *listenerFixture) until(condition func() bool) {
	f.t.Helper()
	require.Eventually(f.t, condition, eventTimeout, time.Millisecond)
}

// rawHeader announces a POST with a body of this length.
func rawHeader(length int) string {
	return fmt.Sprintf("POST / HTTP/1.1\r\nHost: h\r\nContent-Length: %d\r\n\r\n", length)
}

func rawPost(body string) string { return rawHeader(len(body)) + body }

func next[T any](t *testing.T, events <-chan T) T {
	t.Helper()
	var event T
	select {
	case event = <-events:
	case <-time.After(eventTimeout):
		t.Fatal("the event did not happen")
	}
	return event
}
