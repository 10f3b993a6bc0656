package worker_test

import (
	"net/http"
	"path"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client/worker"
	"waggle/internal/domain/longpoll"
)

func TestPollsShrinkToTheTimeoutOfAProxy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const proxyTimeout = 15 * time.Second
		var cutOff, completed atomic.Int32
		timeStop(t, worker.Config{}, func(r *http.Request) (*http.Response, error) {
			millis, _ := strconv.Atoi(r.Header.Get(longpoll.TimeoutHeader)) // absent except in pops
			wait := time.Duration(millis) * time.Millisecond
			if err := elapse(r, min(wait, proxyTimeout)); err != nil {
				return nil, err
			}
			if wait > proxyTimeout {
				cutOff.Add(1)
				return respond(http.StatusGatewayTimeout, "")
			}
			if isPop(r) {
				completed.Add(1)
			}
			response, err := respond(http.StatusNoContent, "")
			response.Header = http.Header{longpoll.LongHeader: {"true"}}
			return response, err
		}, 5*time.Minute)

		require.InDelta(t, 3, cutOff.Load(), 1, "at most twice for each URL")
		require.InDelta(t, 33, completed.Load(), 3)
	})
}

func TestALeaseThatMayHaveEndedOnItsWayIsConfirmedFirst(t *testing.T) {
	t.Parallel()
	for waited, want := range map[string]string{"3900": "batch", "100": "extend"} {
		synctest.Test(t, func(t *testing.T) {
			requests := make(chan string, 10)
			timeStop(t, worker.Config{Lease: 2 * time.Second}, func(r *http.Request) (*http.Response, error) {
				if last := path.Base(r.URL.Path); last == "batch" || last == "extend" {
					requests <- last
				}
				if !isPop(r) {
					return respond(http.StatusOK, `{"success":false}`)
				}
				if err := elapse(r, 4*time.Second); err != nil {
					return nil, err
				}
				response, err := respond(http.StatusOK, `{"success":true,"leaseId":"l","messages":[{"data":1}]}`)
				response.Header = http.Header{longpoll.WaitedHeader: {waited}}
				return response, err
			}, 4500*time.Millisecond)

			require.Len(t, requests, 1)
			require.Equal(t, want, <-requests)
		})
	}
}
