package task_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/client/task"
)

// stub spools a pushed job, and gives the status and body of all other responses.
type stub func(*http.Request) (int, string)

func (s stub) RoundTrip(r *http.Request) (*http.Response, error) {
	status, body := http.StatusCreated, `[{"index":0,"status":"buffered"}]`
	if r.URL.Path != "/api/v1/push" {
		status, body = s(r)
	}
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func stubbedApp(s stub) (*task.App, *task.Task[number, int]) {
	config := client.Config{URLs: []string{"http://stub.invalid"}, Rounds: 1, HTTP: &http.Client{Transport: s}}
	app := newApp("shop", must(client.New(config)))
	return app, task.Define(app, "double", double)
}

func TestPlainSubmitsGoOnWhileTheDeclarationIsUnavailable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		_, doubler := stubbedApp(func(r *http.Request) (int, string) {
			if requests.Add(1) > 1 {
				return http.StatusOK, `{}`
			}
			<-r.Context().Done()
			return http.StatusServiceUnavailable, ""
		})

		var senders errgroup.Group
		for _, priority := range []task.Priority{task.High, task.Normal, task.Low} {
			senders.Go(func() error {
				_, err := doubler.Submit(t.Context(), number{}, task.WithPriority(priority))
				return err
			})
		}
		require.NoError(t, senders.Wait())
		_, err := doubler.Submit(t.Context(), number{}, task.WithUnique("a"))
		require.ErrorIs(t, err, client.ErrUnavailable)
		require.EqualValues(t, 1, requests.Load())

		for range 2 {
			must(doubler.Submit(t.Context(), number{}))
			synctest.Wait()
			require.EqualValues(t, 2, requests.Load())
		}
	})
}

func TestAWorkerOutlastsAnOutageButNotAnOldBroker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		app, doubler := stubbedApp(func(*http.Request) (int, string) {
			if requests.Add(1) < 10 {
				return http.StatusBadGateway, ""
			}
			return http.StatusNotFound, `{"error":"not found","code":"no_such_route"}`
		})

		require.ErrorIs(t, app.Run(t.Context()), client.ErrUnsupported)
		_, err := doubler.Submit(t.Context(), number{})
		require.ErrorContains(t, err, "upgrade all brokers")
	})
}

func TestAWaitForAFlowOutlastsAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		app, _ := stubbedApp(func(*http.Request) (int, string) {
			if requests.Add(1) < 50 {
				return http.StatusBadGateway, ""
			}
			return http.StatusOK, `{"state":"completed"}`
		})
		flow := must(task.RestoreFlow[int](app, "f"))

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := flow.Wait(ctx)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, "502")
		require.Equal(t, client.FlowCompleted, must(flow.Wait(t.Context())).State)
	})
}
