package workload

import (
	"context"
	"encoding/json"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/testkit"
)

const group = "audit"

// Jobs is a path from the Go client to its workers.
type Jobs struct {
	Delivery client.DeliveryMode
	// Delay is the delay of each job.
	Delay time.Duration
	// RetriesAtOnce replaces the workers' back-off.
	RetriesAtOnce bool
	// Options are those of each queue, and Settings those of its group. Both may be nil.
	Options  map[string]any
	Settings *client.ConfigureGroupRequest
	// Handle reports whether this was the job's last attempt, and its outcome. By default, every job completes.
	Handle func(client.Message) (last bool, err error)
}

// Start runs a worker for each queue on each broker.
func (j Jobs) Start(t *testing.T, s *Site) *Traffic {
	s.start(t, testkit.StartCluster)
	if j.Handle == nil {
		j.Handle = func(client.Message) (bool, error) { return true, nil }
	}

	var handled counter
	handler := worker.Handle(func(_ context.Context, m worker.Message[int]) error {
		s.delivered()
		last, err := j.Handle(m.Message)
		if last {
			handled.Add(1)
		}
		return err
	})

	running := consumers(t)
	for _, queue := range s.Queues {
		j.configure(t, s.clients[0], queue)
		config := worker.Config{Queue: queue, Group: group, Delivery: j.Delivery, Logger: slog.New(slog.DiscardHandler)}
		if j.RetriesAtOnce {
			config.Backoff = func(int) time.Duration { return 0 }
		}
		for _, c := range s.clients[:s.consumingBrokers()] {
			running.Go(func() { assert.NoError(t, worker.Run(t.Context(), c, config, handler)) })
		}
	}

	var options []client.SendOption
	if j.Delay > 0 {
		options = append(options, client.WithDelay(j.Delay))
	}
	send := func(ctx context.Context, m Message) error { return s.push(ctx, m, options...) }
	return &Traffic{Send: send, Arrived: handled.count}
}

func (j Jobs) configure(t *testing.T, c *client.Client, queue string) {
	if j.Options == nil && j.Settings == nil {
		return
	}
	_, err := c.Configure(t.Context(), client.Configuration{Queue: queue, Options: j.Options})
	require.NoError(t, err)

	if j.Settings != nil {
		settings := *j.Settings
		settings.Queue = queue
		settings.Group = group
		settings.Delivery = j.Delivery
		_, err = c.ConfigureGroup(t.Context(), settings)
		require.NoError(t, err)
	}
}

// Transactions acks each message in a transaction that pushes to another queue.
func Transactions(t *testing.T, s *Site) *Traffic {
	s.start(t, testkit.StartCluster)
	var forwarded counter
	running := consumers(t)
	for _, queue := range s.Queues {
		for _, c := range s.clients {
			running.Go(func() {
				for t.Context().Err() == nil {
					if forward(t.Context(), c, queue, &forwarded) != nil {
						testkit.BackOff(t.Context())
					}
				}
			})
		}
	}

	send := func(ctx context.Context, m Message) error { return s.push(ctx, m) }
	return &Traffic{Send: send, Arrived: forwarded.count}
}

// forward waits for one message, extends its lease and forwards it.
func forward(ctx context.Context, c *client.Client, queue string, forwarded *counter) error {
	popped, err := c.Pop(ctx, client.PopRequest{Queue: queue, Group: group, Mode: "all", Batch: 1, Wait: true})
	if err != nil || len(popped.Messages) == 0 {
		return err
	}
	if _, err := c.Extend(ctx, popped.LeaseID, time.Hour); err != nil {
		return err
	}

	_, err = c.Transact(ctx, client.Transaction{
		Group: group,
		Ack:   []client.Ack{popped.Messages[0].Ack()},
		Push:  []client.Item{{Queue: queue + "-next", Payload: json.RawMessage("1")}},
	})
	if err != nil {
		return err
	}
	forwarded.Add(1)
	return nil
}
