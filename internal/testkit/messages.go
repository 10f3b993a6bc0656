package testkit

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	sdk "waggle/client/worker"
)

// ReceiveMessages pops until it has at least n messages.
func ReceiveMessages(t testing.TB, c *client.Client, queue string, n int) (messages []client.Message) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); len(messages) < n; {
		require.True(t, time.Now().Before(deadline), "%s has %d of %d messages", queue, len(messages), n)
		got, err := c.Pop(
			t.Context(),
			client.PopRequest{Queue: queue, Batch: 10000, Partitions: -1, AutoAck: true, Wait: true},
		)
		if require.NoError(t, err); got != nil {
			messages = append(messages, got.Messages...)
		}
	}
	return messages
}

// PayloadsByKey groups the payloads by message key, keeping their order.
func PayloadsByKey(messages []client.Message) map[string][]string {
	payloads := map[string][]string{}
	for _, m := range messages {
		payloads[m.Key] = append(payloads[m.Key], string(m.Data))
	}
	return payloads
}

// SendAndWork checks a send, a failure with its back-off, and the retry.
func SendAndWork(t *testing.T, producer, consumer *client.Client, queue string) {
	ctx, stop := context.WithTimeout(t.Context(), Timeout)
	defer stop()
	require.NoError(t, client.NewStream[int](producer, queue).Send(ctx, 7))
	var calls []time.Time
	config := sdk.Config{Queue: queue, Group: "g", Concurrency: 1, Logger: slog.New(slog.DiscardHandler)}
	require.NoError(t, sdk.Run(ctx, consumer, config, sdk.Handle(func(_ context.Context, m sdk.Message[int]) error {
		if calls = append(calls, time.Now()); len(calls) == 1 || m.Value != 7 {
			return sdk.RetryAfter(300*time.Millisecond, nil)
		}
		stop()
		return nil
	})))
	require.Len(t, calls, 2)
	require.GreaterOrEqual(t, calls[1].Sub(calls[0]), 300*time.Millisecond)
}

// FiredMessages waits until the queue has no timers, and then consumes it.
func FiredMessages(t testing.TB, c *client.Client, queue string) (messages []client.Message) {
	require.Eventually(t, func() bool {
		page, err := c.ListTimers(t.Context(), queue, "", 1)
		return err == nil && len(page.Rows) == 0
	}, 2*time.Minute, 20*time.Millisecond)
	for {
		got, err := c.Pop(t.Context(), client.PopRequest{Queue: queue, Batch: 10000, Partitions: -1, AutoAck: true})
		if require.NoError(t, err); got == nil {
			return messages
		}
		messages = append(messages, got.Messages...)
	}
}
