package worker_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestRetryRules(t *testing.T) {
	t.Parallel()
	b := openEngine(t, pgtest.New(t, pgtest.Finalized()))
	cases := map[string]func(*fixture){
		"partition":    func(f *fixture) { theQueuesBackoffApplies(f, worker.PerPartition) },
		"key":          func(f *fixture) { theQueuesBackoffApplies(f, worker.PerKey) },
		"aside":        setAsideFollowsTheQueuesBackoff,
		"transaction":  anAckInATransactionPrefersTheQueuesBackoff,
		"group replay": func(f *fixture) { aReplayIsSetAsideAnew(f, "group") },
		"queue replay": func(f *fixture) { aReplayIsSetAsideAnew(f, "queue") },
	}
	clients := map[string]*client.Client{"http": testkit.NewClient(t, b.URL()), "embedded": b.Client()}
	for transport, c := range clients {
		for name, test := range cases {
			t.Run(transport+"/"+name, func(t *testing.T) { test(newFixture(t, c)) })
		}
	}
}

// The cost of the full delivery status grows with the queue, and failed messages wait for the read.
func TestSetAsideNeedsOnlyTheBriefDeliveryStatus(t *testing.T) {
	t.Parallel()
	target, err := url.Parse(openEngine(t, pgtest.New(t, pgtest.Finalized())).URL())
	require.NoError(t, err)

	forward := httputil.NewSingleHostReverseProxy(target)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/api/v1/status/delivery" && r.URL.Query().Get("brief") != "true" {
			w.WriteHeader(http.StatusGatewayTimeout)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)

	setAsideFollowsTheQueuesBackoff(newFixture(t, testkit.NewClient(t, proxy.URL)))
}

// backOffForHours gives the queue a back-off of one hour that doubles up to six, and the worker none.
func (f *fixture) backOffForHours() {
	f.config.Backoff = nil
	options := map[string]any{"retryBackoffMs": 3_600_000, "retryBackoffMaxMs": 6 * 3_600_000}
	_, err := f.client.Configure(f.Context(), client.Configuration{Queue: f.config.Queue, Options: options})
	require.NoError(f, err)
}

// failCalls runs a worker until its handler has failed so often, and returns the attempts.
func (f *fixture) failCalls(count int) (attempts []int) {
	ctx, stop := context.WithTimeout(f.Context(), testkit.Timeout)
	defer stop()

	f.config.Concurrency = 1
	require.NoError(f, worker.Run(ctx, f.client, f.config, worker.Handle(func(_ context.Context, m message) error {
		attempts = append(attempts, m.DeliveryAttempt)
		if len(attempts) == count {
			stop()
		}
		return errFailed
	})))
	return attempts
}

// requireDueIn allows for the jitter.
func (f *fixture) requireDueIn(hours float64, due *time.Time) {
	require.NotNil(f, due)
	require.Greater(f, time.Until(*due).Hours(), hours-0.1)
	require.LessOrEqual(f, time.Until(*due).Hours(), min(hours*1.25, 6))
}

func (f *fixture) retryAt() *time.Time {
	if f.config.Delivery == worker.PerKey {
		query := client.OpenMessageQuery{Queue: f.config.Queue, Group: "g"}
		open, err := f.client.Admin().OpenMessages(f.Context(), query)
		require.NoError(f, err)
		return open.Messages[0].RetryAt
	}

	status, err := f.client.Delivery(f.Context(), client.DeliveryQuery{Queue: f.config.Queue, Group: "g"})
	require.NoError(f, err)
	return status.Partitions[0].RetryAt
}

func theQueuesBackoffApplies(f *fixture, delivery client.DeliveryMode) {
	f.backOffForHours()
	f.config.Delivery = delivery
	f.send(1)
	f.failCalls(1)
	f.requireDueIn(1, f.retryAt())
}

func anAckInATransactionPrefersTheQueuesBackoff(f *fixture) {
	for _, delivery := range []client.DeliveryMode{worker.PerPartition, worker.PerKey} {
		// A retry is no failure, so it keeps its delay.
		for status, hours := range map[client.AckStatus]float64{client.AckFailed: 1, client.Retry: 3} {
			queue := fmt.Sprint(f.Name(), delivery, status)
			f.config.Queue, f.config.Delivery = queue, delivery
			f.backOffForHours()
			require.NoError(f, client.NewStream[int](f.client, queue).Send(f.Context(), 1))

			request := client.PopRequest{Queue: queue, Group: "g", Mode: "all", Delivery: delivery, Wait: true}
			got, err := f.client.Pop(f.Context(), request)
			require.NoError(f, err)

			acks := got.Completed()
			acks[0].Status, acks[0].DelayMs, acks[0].PreferQueueBackoff = status, new(int64(3*3_600_000)), true
			_, err = f.client.Transact(f.Context(), client.Transaction{Group: "g", Ack: acks})
			require.NoError(f, err)
			f.requireDueIn(hours, f.retryAt())
		}
	}
}

func setAsideFollowsTheQueuesBackoff(f *fixture) {
	f.backOffForHours()
	f.config.SetAside = 10
	retries := client.NewStream[int](f.client, f.config.RetryQueue())

	for failures, hours := range map[string]float64{"0": 1, "2": 4, "5": 6} {
		require.NoError(f, retries.Send(f.Context(), 1, client.WithHeader("waggle-failures", failures)))
		f.failCalls(1)

		timers, err := f.client.ListTimers(f.Context(), f.config.RetryQueue(), "", 10)
		require.NoError(f, err)
		require.Len(f, timers.Rows, 1)
		f.requireDueIn(hours, &timers.Rows[0].DeliverAt)
		_, err = f.client.Timers(f.Context(), client.TimerCancel(f.config.RetryQueue(), timers.Rows[0].TimerKey))
		require.NoError(f, err)
	}
}

func aReplayIsSetAsideAnew(f *fixture, scope client.ReplayScope) {
	f.config.SetAside = 2
	wire := &client.Wire{Headers: []client.WireHeader{{Name: []byte("binary"), Value: []byte{0xff}}}}
	item := client.Item{Payload: []byte("1"), Key: "k", Headers: map[string]string{"kept": "yes"}, Wire: wire}
	require.NoError(f, f.stream.SendItems(f.Context(), item))
	require.Equal(f, []int{1, 2, 3}, f.failCalls(3))

	replay := client.ReplayManyRequest{Queue: f.config.RetryQueue(), Scope: scope}
	_, err := f.client.ReplayDeadLetters(f.Context(), replay)
	require.NoError(f, err)
	require.Equal(f, []int{1}, f.failCalls(1))
	require.Equal(f, []int{2, 3}, f.failCalls(2))

	letters, err := f.client.DeadLetters(f.Context(), client.DeadLetterQuery{Queue: f.config.RetryQueue()})
	require.NoError(f, err)
	require.Len(f, letters, 1)
	require.Equal(f, "yes", letters[0].Headers["kept"])
}
