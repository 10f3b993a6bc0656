package workload

import (
	"context"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/assert"

	"waggle/client"
	"waggle/client/task"
	"waggle/internal/testkit"
)

// Tasks runs an app for each queue name. Its senders are other instances of the app than its workers.
func Tasks(t *testing.T, s *Site) *Traffic {
	s.start(t, testkit.StartCluster)
	var handled counter
	handle := func(context.Context, struct{}) (int, error) {
		s.delivered()
		handled.Add(1)
		return 1, nil
	}
	newApp := func(name string, c *client.Client) *task.App {
		return task.NewApp(name, task.Config{Client: c, Logger: slog.New(slog.DiscardHandler)})
	}

	running := consumers(t)
	senders := make([][]*task.Task[struct{}, int], len(s.Queues))
	for i, name := range s.Queues {
		for _, c := range s.clients {
			senders[i] = append(senders[i], task.Remote[struct{}, int](newApp(name, c), "work"))
		}
		for _, c := range s.clients[:s.consumingBrokers()] {
			worker := newApp(name, c)
			task.Define(worker, "work", handle)
			running.Go(func() { assert.NoError(t, worker.Run(t.Context())) })
		}
	}

	send := func(ctx context.Context, m Message) error {
		_, err := senders[m.Queue][m.Broker].Submit(ctx, struct{}{}, task.WithKey(m.keyName()))
		return err
	}
	return &Traffic{Send: send, Arrived: handled.count}
}
