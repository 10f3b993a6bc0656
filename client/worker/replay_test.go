package worker_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// Each message is rejected, then replayed, then fails once, and then succeeds.
func TestAWorkerRetriesAndCompletesReplayedMessages(t *testing.T) {
	t.Parallel()
	b := openEngine(t, pgtest.New(t, pgtest.Finalized()))
	configs := map[string]worker.Config{
		"partition": {},
		"aside":     {SetAside: 2},
		"key":       {Delivery: worker.PerKey},
		"message":   {Delivery: worker.PerMessage},
	}

	var running sync.WaitGroup // the cases mostly wait, so they ignore -parallel
	for transport, c := range map[string]*client.Client{"http": testkit.NewClient(t, b.URL()), "embedded": b.Client()} {
		for name, config := range configs {
			running.Go(func() {
				config.Queue = transport + "-" + name
				t.Run(config.Queue, func(t *testing.T) { workOnReplays(t, c, config) })
			})
		}
	}
	running.Wait()
}

func workOnReplays(t *testing.T, c *client.Client, config worker.Config) {
	config.Group, config.Logger = "mailer", slog.New(slog.DiscardHandler)
	config.Backoff = func(int) time.Duration { return time.Millisecond }

	var items []client.Item
	for _, id := range []string{"a", "b", "c"} {
		items = append(items, client.Item{
			Queue: config.Queue, Partition: "p", Key: id, TransactionID: id, Payload: []byte("1"),
		})
	}
	_, err := c.Push(t.Context(), items)
	require.NoError(t, err)

	var mu sync.Mutex // guards attempts and completed
	attempts, completed := map[string][]int{}, 0
	handler := worker.Handle(func(_ context.Context, m worker.Message[int]) error {
		mu.Lock()
		defer mu.Unlock()

		attempts[m.TransactionID] = append(attempts[m.TransactionID], m.DeliveryAttempt)
		switch len(attempts[m.TransactionID]) {
		case 1:
			return worker.DeadLetter(errors.New("no template"))
		case 2:
			return errors.New("smtp is down")
		}
		completed++
		return nil
	})

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { assert.NoError(t, worker.Run(ctx, c, config, handler)) })
	defer running.Wait()
	defer stop()

	await := func(letters int64, done int) {
		testkit.Eventually(t, fmt.Sprintf("%d dead letters and %d completions", letters, done), func() bool {
			d, err := c.Delivery(ctx, client.DeliveryQuery{Queue: config.Queue, Group: config.Group})
			mu.Lock()
			defer mu.Unlock()
			return err == nil && d.Pending == 0 && d.DeadLetters.Count == letters && completed == done
		})
	}
	await(3, 0)
	_, err = c.ReplayDeadLetters(ctx, client.ReplayManyRequest{Queue: config.Queue})
	require.NoError(t, err)
	await(0, 3)

	mu.Lock()
	defer mu.Unlock()
	require.Equal(t, map[string][]int{"a": {1, 1, 2}, "b": {1, 1, 2}, "c": {1, 1, 2}}, attempts)
}
