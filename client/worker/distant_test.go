package worker_test

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/domain/longpoll"
)

// connect takes as long as TCP and TLS do, and tells the request's trace.
func connect(r *http.Request, roundTrip time.Duration) error {
	if err := elapse(r, roundTrip); err != nil {
		return err
	}

	trace := httptrace.ContextClientTrace(r.Context())
	if trace == nil || trace.TLSHandshakeStart == nil {
		return elapse(r, roundTrip)
	}
	trace.TLSHandshakeStart()
	err := elapse(r, roundTrip)
	trace.TLSHandshakeDone(tls.ConnectionState{}, err)
	return err
}

func TestAStopEndsThePollOfADistantWorker(t *testing.T) {
	t.Parallel()
	for _, roundTrip := range []time.Duration{170 * time.Millisecond, 340 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			var polls, cutOff atomic.Int32
			ended := make(chan struct{})
			end := sync.OnceFunc(func() { close(ended) })

			// Every request needs a new connection.
			network := fakeNetwork(func(r *http.Request) (*http.Response, error) {
				if err := connect(r, roundTrip); err != nil {
					return nil, err
				}
				if err := elapse(r, roundTrip); err != nil {
					return nil, err
				}

				if strings.HasSuffix(r.URL.Path, "/end") {
					end()
				}
				if r.Header.Get(longpoll.IDHeader) != "" {
					polls.Add(1)
					select {
					case <-ended:
					case <-r.Context().Done():
						cutOff.Add(1)
					}
				}
				return respond(http.StatusNoContent, "")
			})

			config := client.Config{URLs: []string{"https://127.0.0.1:1"}, HTTP: &http.Client{Transport: network}}
			c, err := client.New(config)
			require.NoError(t, err)
			stop := runUntilStopped(t, func(ctx context.Context) error {
				return worker.Run(ctx, c, worker.Config{Queue: "q", Logger: slog.New(slog.DiscardHandler)}, sleeping(0))
			})
			<-time.After(4 * time.Second)
			stop()
			<-time.After(time.Minute) // for the client's liveness checks

			require.Positive(t, polls.Load())
			require.Zero(t, cutOff.Load(), "a job may have been on its way to the closed connection")
		})
	}
}
