package worker_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
)

// fakeNetwork answers all requests of a client, except those about filters.
type fakeNetwork func(*http.Request) (*http.Response, error)

func (f fakeNetwork) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasSuffix(r.URL.Path, "/worker-filters") {
		return respond(http.StatusNotFound, "")
	}
	return f(r)
}

func respond(status int, body string) (*http.Response, error) {
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func isPop(r *http.Request) bool { return strings.HasPrefix(r.URL.Path, "/api/v1/pop/queue/") }

// elapse fails if the request is cancelled first.
func elapse(r *http.Request, delay time.Duration) error {
	select {
	case <-time.After(delay):
		return nil
	case <-r.Context().Done():
		return r.Context().Err()
	}
}

var idleConfigs = map[string]worker.Config{
	"partition": {},
	"set aside": {SetAside: 1},
	"key":       {Delivery: worker.PerKey},
	"message":   {Delivery: worker.PerMessage},
	"filter":    {Delivery: worker.PerKey, Filter: "@.payload > 1"},
}

// timeStop runs a worker for a while, and returns how long it then takes to stop.
func timeStop(t *testing.T, config worker.Config, network fakeNetwork, after time.Duration) time.Duration {
	urls := []string{"http://127.0.0.1:1", "http://127.0.0.1:2"}
	c, err := client.New(client.Config{URLs: urls, HTTP: &http.Client{Transport: network}})
	require.NoError(t, err)

	config.Queue, config.Logger = "q", slog.New(slog.DiscardHandler)
	stop := runUntilStopped(t, func(ctx context.Context) error { return worker.Run(ctx, c, config, sleeping(0)) })
	time.Sleep(after)

	began := time.Now()
	stop()
	took := time.Since(began)

	time.Sleep(time.Minute) // for the client's liveness checks
	return took
}

func TestAnIdleWorkerStopsWithinASecondOfAnyOutage(t *testing.T) {
	t.Parallel()
	outages := map[string]fakeNetwork{
		"broker down":   func(*http.Request) (*http.Response, error) { return nil, errors.New("refused") },
		"broker hung":   func(r *http.Request) (*http.Response, error) { return nil, elapse(r, time.Hour) },
		"database down": func(*http.Request) (*http.Response, error) { return respond(500, `{"error":"pool"}`) },
		"database hung": func(r *http.Request) (*http.Response, error) {
			if r.URL.Path == "/health/live" {
				return respond(http.StatusOK, "{}")
			}
			return nil, elapse(r, time.Hour)
		},
	}

	for kind, config := range idleConfigs {
		for outage, network := range outages {
			t.Run(kind+"/"+outage, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					for _, after := range []time.Duration{time.Millisecond, 6 * time.Second, 31 * time.Second} {
						require.Less(t, timeStop(t, config, network, after), time.Second)
					}
				})
			})
		}
	}
}

func TestAStopCancelsNoPollOfAHealthyBroker(t *testing.T) {
	t.Parallel()
	network := func(r *http.Request) (*http.Response, error) {
		if !isPop(r) {
			return respond(http.StatusOK, `{"delivery":"key","filter":"@.payload > 1"}`)
		}

		const latency = 200 * time.Millisecond
		timeout, _ := strconv.Atoi(r.URL.Query().Get("timeout")) // absent if the pop does not wait
		assert.NoError(t, elapse(r, time.Duration(timeout)*time.Millisecond+latency))
		return respond(http.StatusNoContent, "")
	}

	synctest.Test(t, func(t *testing.T) {
		for _, config := range idleConfigs {
			for after := time.Millisecond; after < time.Second; after += 100 * time.Millisecond {
				require.Less(t, timeStop(t, config, network, after), time.Second)
			}
		}
	})
}

func TestAStoppingWorkerPollsNoOtherBroker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var pops atomic.Int32
		timeStop(t, worker.Config{}, func(r *http.Request) (*http.Response, error) {
			if isPop(r) {
				pops.Add(1)
			}
			time.Sleep(100 * time.Millisecond)
			return respond(http.StatusBadGateway, "")
		}, time.Millisecond)

		require.EqualValues(t, 1, pops.Load())
	})
}

func TestAStopHandsBackMessagesThatArriveSlowly(t *testing.T) {
	t.Parallel()
	const answer = `{"queue":"q","leaseId":"l","messages":[{"transactionId":"t","partitionId":"p","data":1}]}`

	synctest.Test(t, func(t *testing.T) {
		var acks []byte
		timeStop(t, worker.Config{}, func(r *http.Request) (_ *http.Response, err error) {
			if r.URL.Path == "/health/live" {
				return respond(http.StatusOK, "")
			}
			if !isPop(r) {
				acks, err = io.ReadAll(r.Body)
				assert.NoError(t, err)
				return respond(http.StatusOK, `[{"success":true}]`)
			}

			body, writer := io.Pipe()
			go func() {
				err := elapse(r, 2*time.Second)
				if err == nil {
					_, err = io.WriteString(writer, answer)
				}
				writer.CloseWithError(err)
			}()
			return &http.Response{StatusCode: http.StatusOK, Body: body}, nil
		}, time.Millisecond)

		require.Contains(t, string(acks), `"status":"retry"`)
	})
}
