package sqs

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"waggle/api/sqs/action"
	"waggle/api/sqs/protocol"
)

// unreadSize is more than the buffers of a connection hold.
const unreadSize = 32 << 20

// delivering returns a listener whose every response is a message of this size, and its calls of Done.
func delivering(t *testing.T, size int, change ...func(*Config, *limits)) (*listenerFixture, chan bool) {
	done := make(chan bool, 10)
	do := func(context.Context, *action.Caller, any) (action.Result, *protocol.Error) {
		return messageOf(size, done), nil
	}
	return newListener(t, do, change...), done
}

func (f *listenerFixture) requireDoneOnce(done chan bool, written bool) {
	f.t.Helper()
	require.Equal(f.t, written, next(f.t, done))
	f.Close()
	require.Empty(f.t, done)
	require.Zero(f.t, f.responseBudget.Used())
}

func TestDoneReportsAWrittenResponse(t *testing.T) {
	t.Parallel()
	f, done := delivering(t, 1<<20)
	require.Greater(t, len(f.post(receive, "Connection", "close").body), 1<<20)
	f.requireDoneOnce(done, true)
}

func TestDoneReportsAClientThatHasGone(t *testing.T) {
	t.Parallel()
	started, done := make(chan bool, 1), make(chan bool, 10)
	f := newListener(t, func(ctx context.Context, _ *action.Caller, _ any) (action.Result, *protocol.Error) {
		started <- true
		<-ctx.Done()
		return messageOf(1, done), nil
	})

	conn := f.dial(rawPost(receive))
	next(t, started)
	require.NoError(t, conn.Close())

	f.requireDoneOnce(done, false)
	require.EqualValues(t, 1,
		testutil.ToFloat64(f.metrics.requests.WithLabelValues("ReceiveMessage", resultDisconnected)))
}

func TestDoneReportsAClientThatDoesNotRead(t *testing.T) {
	t.Parallel()
	f, done := delivering(t, unreadSize, func(_ *Config, l *limits) { l.writeTimeout = 50 * time.Millisecond })
	f.dial(rawPost(receive))
	f.requireDoneOnce(done, false)
}

func TestDoneReportsAFailedFlush(t *testing.T) {
	t.Parallel()
	f, done := delivering(t, 1, func(_ *Config, l *limits) { l.writeTimeout = -time.Second })
	f.dial(rawPost(receive))
	f.requireDoneOnce(done, false)
}

func TestAResponseBeyondTheBudgetIsRefused(t *testing.T) {
	t.Parallel()
	f, done := delivering(t, 1<<20, func(_ *Config, l *limits) { l.memoryBytes = 1 << 19 })
	others := f.responseBudget.NewHold()
	require.True(t, others.TryResize(1))
	require.Equal(t, http.StatusServiceUnavailable, f.post(receive).status)
	require.False(t, next(t, done))

	others.Release()
	require.Equal(t, http.StatusOK, f.post(receive).status, "it passes alone")
	f.requireDoneOnce(done, true)
}

func TestABugFailsOneRequest(t *testing.T) {
	t.Parallel()
	done := make(chan bool, 10)
	f := newListener(t, func(ctx context.Context, caller *action.Caller, input any) (action.Result, *protocol.Error) {
		result := messageOf(1, done)
		switch input.(type) {
		case *protocol.PurgeQueue:
			panic("secret")
		case *protocol.ReceiveMessage:
			result.Output = (*protocol.Received)(nil)
		case *protocol.ListQueues:
			result.Output = "not an output"
		default:
			return echoBase(ctx, caller, input)
		}
		return result, nil
	})

	for _, request := range []string{"Action=PurgeQueue", receive, "Action=ListQueues"} {
		got := f.post(request)
		require.Equal(t, http.StatusInternalServerError, got.status)
		require.Contains(t, got.body, "<Type>Receiver</Type><Code>InternalFailure</Code>")
		require.NotContains(t, got.body, "secret")
	}
	require.Equal(t, http.StatusOK, f.post(getQueueURL).status)
	require.False(t, next(t, done))
	f.requireDoneOnce(done, false)
}
