package sqs

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/api/sqs/action"
	"waggle/api/sqs/protocol"
	"waggle/internal/lib/browser"
)

// padded returns a request with a body of this size.
func padded(size int) string {
	const prefix = getQueueURL + "&x="
	return prefix + strings.Repeat("x", size-len(prefix))
}

func TestRequestSizesAreBounded(t *testing.T) {
	t.Parallel()
	f := newListener(t, echoBase)
	require.Equal(t, http.StatusOK, f.post(padded(protocol.MaxRequestBytes)).status)

	const tooLarge = protocol.MaxRequestBytes + 1
	chunked := "POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n"
	for _, request := range []string{rawHeader(tooLarge), fmt.Sprintf(chunked, tooLarge, padded(tooLarge))} {
		got := f.read(f.dial(request))
		require.Contains(t, got.body, "the request is larger than")
		require.True(t, got.closes)
	}

	got := f.read(f.dial("GET /?" + padded(maxHeaderBytes+8192) + " HTTP/1.1\r\nHost: h\r\n\r\n"))
	require.Equal(t, http.StatusRequestHeaderFieldsTooLarge, got.status)
}

func TestLargeRequestsShareTheBudget(t *testing.T) {
	t.Parallel()
	const size = 1 << 20
	f := newListener(t, echoBase, func(_ *Config, l *limits) {
		l.memoryBytes = size + 1 - allowance
		l.memoryWait = time.Millisecond
	})

	// Announced bytes cost nothing.
	slow := f.dial(rawHeader(size))
	require.Equal(t, http.StatusOK, f.post(padded(size)).status)
	f.until(func() bool { return f.budget.Used() == 0 })

	_, err := io.WriteString(slow, padded(size-1))
	require.NoError(t, err)
	f.until(func() bool { return f.budget.Used() == size-allowance })
	require.Equal(t, http.StatusServiceUnavailable, f.read(f.dial(rawPost(padded(allowance+100)))).status)
	require.Equal(t, http.StatusOK, f.post(padded(allowance-1)).status)

	require.NoError(t, slow.Close())
	f.until(func() bool { return f.budget.Used() == 0 })
	require.Equal(t, http.StatusOK, f.post(padded(size)).status)
}

func TestSlowAndIdleConnectionsAreClosed(t *testing.T) {
	t.Parallel()
	const short = 20 * time.Millisecond
	for request, shorten := range map[string]func(*Config, *limits){
		"POST / HTTP/1.1\r\nHo": func(_ *Config, l *limits) { l.headerTimeout = short },
		rawHeader(10):           func(_ *Config, l *limits) { l.bodyTimeout = short },
		rawPost(getQueueURL):    func(_ *Config, l *limits) { l.idleTimeout = short },
	} {
		_, err := io.ReadAll(newListener(t, echoBase, shorten).dial(request))
		require.NotErrorIs(t, err, os.ErrDeadlineExceeded, request)
	}
}

func TestALongPollOutlastsTheBodyTimeout(t *testing.T) {
	t.Parallel()
	const timeout = 100 * time.Millisecond
	poll := func(ctx context.Context, _ *action.Caller, _ any) (action.Result, *protocol.Error) {
		select {
		case <-ctx.Done():
			return action.Result{}, errCancelled
		case <-time.After(3 * timeout):
			return action.Result{Output: &protocol.Received{}}, nil
		}
	}
	f := newListener(t, poll, func(_ *Config, l *limits) { l.bodyTimeout = timeout })

	// One write brings the header and the body, so reading the body cannot time out.
	post := f.dial(rawPost(receive))
	require.Equal(t, http.StatusOK, f.send(http.MethodGet, "/?"+receive, "").status)
	require.Equal(t, http.StatusOK, f.read(post).status)
}

func TestConnectionsAreBounded(t *testing.T) {
	t.Parallel()
	f := newListener(t, echoBase, func(_ *Config, l *limits) { l.connections = 1 })
	first := f.dial(rawPost(getQueueURL))
	require.Equal(t, http.StatusOK, f.read(first).status)

	_, err := f.dial("").Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)

	require.NoError(t, first.Close())
	f.until(func() bool { return f.connections.Load() == 0 })
	require.Equal(t, http.StatusOK, f.post(getQueueURL).status)
}

func TestSlowUploadsDoNotStopLargeResponses(t *testing.T) {
	t.Parallel()
	const size = 1 << 20
	f, done := delivering(t, size/2, func(_ *Config, l *limits) { l.memoryBytes = size + 1 - allowance })
	f.dial(rawHeader(size) + padded(size-1))
	f.until(func() bool { return f.budget.Used() == size-allowance })

	require.Equal(t, http.StatusOK, f.post(receive).status)
	require.True(t, next(t, done))
}

// ListQueues repeats the host in each of 1,000 URLs.
func TestTheHostIsBounded(t *testing.T) {
	t.Parallel()
	f := newListener(t, echoBase)
	longest := strings.Repeat("h", 253) + ".:65535"
	require.Equal(t, http.StatusOK, f.post(getQueueURL, "Host", longest).status)
	require.Contains(t, f.post(getQueueURL, "Host", "h"+longest).body, "the Host header is longer than")
}

func TestAPreflightHasTheWriteTimeout(t *testing.T) {
	t.Parallel()
	f := newListener(t, echoBase, func(c *Config, l *limits) {
		var err error
		c.Origins, err = browser.ParseOrigins([]string{"*"})
		require.NoError(t, err)
		l.writeTimeout = -time.Second
	})

	conn := f.dial("OPTIONS / HTTP/1.1\r\nHost: h\r\nOrigin: http://p\r\nAccess-Control-Request-Method: POST\r\n\r\n")
	_, err := conn.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
}

func TestUploadsWithoutCredentialsUseNoBudget(t *testing.T) {
	t.Parallel()
	f := newListener(t, echoBase, func(c *Config, l *limits) {
		l.memoryBytes = 1
		l.memoryWait = time.Millisecond
		c.CheckHeaders = func(r *http.Request) *protocol.Error {
			if r.Header.Get("Authorization") == "" {
				return protocol.InvalidClientTokenID.Errorf("no credentials")
			}
			return nil
		}
	})
	others := f.budget.NewHold()
	require.True(t, others.TryResize(1))
	require.Equal(t, http.StatusServiceUnavailable, f.post(padded(1<<17), "Authorization", "key").status)
	require.Equal(t, http.StatusForbidden, f.post(padded(1<<17), "Transfer-Encoding", "chunked").status)

	// dial writes the whole request before the response is read, as boto3 does.
	require.Equal(t, http.StatusForbidden, f.read(f.dial(rawPost(padded(protocol.MaxRequestBytes)))).status)
}

// The ID of a key is no secret, and a signature can be verified only after the body has arrived.
func TestSlowUploadsDoNotUseUpTheBudget(t *testing.T) {
	t.Parallel()
	const size = 1 << 20
	f := newListener(t, echoBase, func(c *Config, l *limits) {
		l.memoryBytes = size + 1 - allowance
		l.memoryWait = time.Millisecond
		c.Authenticate = func(*http.Request, []byte) (action.Caller, *protocol.Error) { return action.Caller{}, nil }
	})
	slow := f.dial(rawHeader(size) + padded(size-1))
	f.until(func() bool { return f.budget.Used() == size-allowance })

	accepted := func() bool { return f.read(f.dial(rawPost(padded(allowance+100)))).status == http.StatusOK }
	require.Eventually(t, accepted, 15*time.Second, 50*time.Millisecond)
	require.Equal(t, http.StatusServiceUnavailable, f.read(slow).status)
}

func TestTheLargestRequestPassesASmallBudget(t *testing.T) {
	t.Parallel()
	f := newListener(t, echoBase, func(_ *Config, l *limits) { l.memoryBytes = 1 << 20 })
	require.Equal(t, http.StatusOK, f.post(padded(protocol.MaxRequestBytes)).status)
}
