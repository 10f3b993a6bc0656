package inprocess_test

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/api"
	"waggle/api/inprocess"
	"waggle/broker"
	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/domain/longpoll"
)

// watchedPops is a broker without messages. It reports the timeout of the first pop, and the error of its context
// when it returns.
type watchedPops struct {
	api.DataPlane
	began chan time.Duration
	ended chan error
}

func (w watchedPops) Pop(ctx context.Context, request broker.PopRequest) (*broker.PopAnswer, error) {
	offer(w.began, request.Timeout)
	select {
	case <-longpoll.Ended(ctx):
	case <-ctx.Done():
	case <-time.After(request.Timeout):
	}

	// A real broker needs time to conclude a pop, which a cancellation would interrupt.
	time.Sleep(time.Millisecond)
	offer(w.ended, ctx.Err())
	return nil, nil
}

func (watchedPops) FilterVersion(*broker.PopRequest) string { return "" }

func offer[T any](c chan<- T, value T) {
	select {
	case c <- value:
	default:
	}
}

func watchPops(t *testing.T) (*client.Client, watchedPops) {
	pops := watchedPops{began: make(chan time.Duration, 1), ended: make(chan error, 1)}

	c, err := client.New(client.Config{
		HTTP:   &http.Client{Transport: inprocess.Transport{Handler: http.NotFoundHandler(), Stopped: running}},
		Direct: inprocess.Direct{Broker: pops, Tenant: broker.DefaultTenant, Stopped: running},
	})
	require.NoError(t, err)
	return c, pops
}

func TestAWorkerWaitsLongAndItsStopEndsThePop(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, pops := watchPops(t)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()

		done := make(chan error, 1)
		handler := worker.Handle(func(context.Context, worker.Message[int]) error { return nil })
		go func() { done <- worker.Run(ctx, c, worker.Config{Queue: "q"}, handler) }()
		require.Equal(t, 2*time.Second, <-pops.began)

		stop()
		require.NoError(t, <-done)
		require.NoError(t, <-pops.ended, "a cancelled pop may leave messages leased")
	})
}

func TestAPopOutsideAWorkerKeepsItsTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, pops := watchPops(t)

		_, err := c.Pop(t.Context(), client.PopRequest{Queue: "q", Wait: true, Timeout: time.Millisecond})
		require.NoError(t, err)
		require.Equal(t, time.Millisecond, <-pops.began)
	})
}
