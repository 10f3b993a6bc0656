package granttest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/testkit"
	"waggle/internal/testkit/wiretap"
	"waggle/pg/pgtest"
)

func (s site) client(t testing.TB, token string) *client.Client {
	return testkit.NewClientOf(t, client.Config{URLs: []string{s.url}, Token: token})
}

func TestAWorkerUsesItsRetryQueue(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	ctx, stop := context.WithTimeout(t.Context(), testkit.Timeout)
	defer stop()

	producer := s.client(t, s.credential(t, "produce:emails"))
	require.NoError(t, client.NewStream[int](producer, "emails").Send(ctx, 7))
	require.ErrorContains(t, client.NewStream[int](producer, "other").Send(ctx, 7), "lacks the grant produce:other")

	calls := 0
	failOnce := worker.Handle(func(context.Context, worker.Message[int]) error {
		if calls++; calls == 1 {
			return errors.New("not yet")
		}
		stop()
		return nil
	})
	config := worker.Config{
		Queue: "emails", Group: "g", Concurrency: 1, SetAside: 3, Logger: slog.New(slog.DiscardHandler),
		Backoff: func(int) time.Duration { return time.Millisecond },
	}
	require.NoError(t, worker.Run(ctx, s.client(t, s.credential(t, "consume:emails@g")), config, failOnce))
	require.Equal(t, 2, calls)
	require.Contains(t, s.succeeds(t, s.admin, "GET messages?queue=emails.retry.g"), `"total":1}`)
}

// runJob pushes, pops, extends and acks one message.
func runJob(t testing.TB, c *client.Client, queue string, mode client.DeliveryMode) {
	_, err := c.Push(t.Context(), []client.Item{{Queue: queue, Payload: []byte("1")}})
	require.NoError(t, err)
	got, err := c.Pop(t.Context(), client.PopRequest{Queue: queue, Group: "g", Mode: "all", Delivery: mode, Wait: true})
	require.NoError(t, err)

	ack := got.Messages[0].Ack()
	_, err = c.Extend(t.Context(), ack.LeaseID, time.Hour)
	require.NoError(t, err)
	result, err := c.Ack(t.Context(), "g", ack)
	require.NoError(t, err)
	require.True(t, result.Success)
}

func TestGrantsAddNoStatement(t *testing.T) {
	t.Parallel()
	tap := wiretap.New(t, pgtest.New(t, pgtest.Finalized()).URL)
	s := siteOn(t, tap.URL())

	values := s.newTeam(t, "q")
	key := s.credential(t, "manage:* kv:q")

	for _, request := range []string{
		`POST push {"items":[` + ownItem + `]}`, "POST lease/{lease}/extend {}", "GET dlq", "GET dlq/{letter}",
		`POST ack {"consumerGroup":"g","partitionId":"{partition}","transactionId":"t0"}`,
		`POST fetch {"entries":[{"queue":"{q}","partition":"p"}]}`, writeTrace, putKey, registerQuery,
	} {
		// The fewest statements of any run are those without the broker's background work.
		counts := map[string][]int{}
		for _, token := range slices.Repeat([]string{s.admin, key}, 20) {
			tap.Take()
			s.succeeds(t, token, values.fill(request))
			counts[token] = append(counts[token], tap.Take().Statements())
		}
		require.Positive(t, slices.Min(counts[key]), request)
		require.Equal(t, slices.Min(counts[s.admin]), slices.Min(counts[key]), request)
	}
}

// BenchmarkGrants alternates between a role and 20 grants on one broker, and reports the ratio of their times.
func BenchmarkGrants(b *testing.B) {
	s := newSite(b)
	var grants strings.Builder
	for i := range 10 {
		fmt.Fprintf(&grants, "produce:queue%d consume:queue%d@g ", i, i)
	}
	clients := []*client.Client{s.client(b, s.admin), s.client(b, s.credential(b, grants.String()))}
	runJob(b, clients[0], "queue9", client.PerKey)

	var spent [2]time.Duration
	for b.Loop() {
		for i, c := range clients {
			began := time.Now()
			runJob(b, c, "queue9", client.PerKey)
			spent[i] += time.Since(began)
		}
	}
	b.ReportMetric(spent[1].Seconds()/spent[0].Seconds(), "grants/role")
}
