package sqs

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/api/sqs/action"
	"waggle/api/sqs/protocol"
)

// blocking returns an action layer that reports each start, and waits for release or the end of the request.
func blocking(started chan<- bool, release <-chan struct{}) actionFunc {
	return func(ctx context.Context, _ *action.Caller, _ any) (action.Result, *protocol.Error) {
		started <- true
		select {
		case <-ctx.Done():
			return action.Result{}, errCancelled
		case <-release:
			return action.Result{Output: &protocol.Empty{}}, nil
		}
	}
}

func TestDrainEndsLongPollsAndFinishesOtherRequests(t *testing.T) {
	t.Parallel()
	started, release := make(chan bool, 10), make(chan struct{})
	f := newListener(t, blocking(started, release), func(_ *Config, l *limits) { l.drainGrace = 0 })
	f.dial("") // an unused connection does not delay Shutdown
	poll, purge := f.dial(rawPost(receive)), f.dial(rawPost("Action=PurgeQueue"))
	next(t, started)
	next(t, started)

	f.Drain()
	got := f.read(poll)
	require.Equal(t, http.StatusOK, got.status)
	require.Contains(t, got.body, "<ReceiveMessageResult></ReceiveMessageResult>")
	require.True(t, got.closes)

	stopped := make(chan error, 1)
	go func() { stopped <- f.Shutdown(t.Context()) }()
	got = f.post("{}", targetHeader, "AmazonSQS.ListQueues")
	require.Equal(t, http.StatusServiceUnavailable, got.status)
	require.Equal(t, "ServiceUnavailable;Receiver", got.header.Get("X-Amzn-Query-Error"))
	require.True(t, got.closes)
	require.Empty(t, stopped)

	close(release)
	require.Equal(t, http.StatusOK, f.read(purge).status)
	require.NoError(t, next(t, stopped))
}

func TestDrainRefusesNewRequestsDuringItsGrace(t *testing.T) {
	t.Parallel()
	f := newListener(t, echoBase, func(_ *Config, l *limits) { l.drainGrace = time.Hour })
	f.Drain()

	require.Equal(t, http.StatusServiceUnavailable, f.post("{}", targetHeader, "AmazonSQS.ListQueues").status)
}

func TestShutdownCancelsRequestsWhenItsContextEnds(t *testing.T) {
	t.Parallel()
	started := make(chan bool, 1)
	f := newListener(t, blocking(started, nil))
	f.dial(rawPost("Action=PurgeQueue"))
	next(t, started)

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, f.Shutdown(ctx), context.Canceled)
	f.requests.Wait()
}

func TestSlowUploadsDoNotDelayShutdown(t *testing.T) {
	t.Parallel()
	f := newListener(t, echoBase, func(_ *Config, l *limits) { l.drainGrace = 0 })

	// The interim response shows that the request has been admitted.
	upload := f.dial("POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 10\r\nExpect: 100-continue\r\n\r\n")
	require.Equal(t, http.StatusContinue, f.read(upload).status)

	ctx, cancel := context.WithTimeout(t.Context(), eventTimeout/2)
	defer cancel()
	require.NoError(t, f.Shutdown(ctx))

	got := f.read(upload)
	require.Equal(t, http.StatusServiceUnavailable, got.status)
	require.Contains(t, got.body, "this broker is stopping")
}
