package worker_test

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// eachPath runs a subtest for each delivery mode, over HTTP and in process.
func eachPath(t *testing.T, test func(t *testing.T, c *client.Client, config worker.Config)) {
	e := openEngine(t, pgtest.New(t, pgtest.Finalized()))
	for name, c := range map[string]*client.Client{"http": testkit.NewClient(t, e.URL()), "direct": e.Client()} {
		for _, mode := range []client.DeliveryMode{worker.PerPartition, worker.PerKey, worker.PerMessage} {
			config := worker.Config{
				Queue: name + "-" + string(mode), Group: "g", Delivery: mode, Logger: slog.New(slog.DiscardHandler),
			}
			t.Run(config.Queue, func(t *testing.T) {
				t.Parallel()
				test(t, c, config)
			})
		}
	}
}

func TestBackoffDoesNotCountSnoozes(t *testing.T) {
	t.Parallel()
	eachPath(t, func(t *testing.T, c *client.Client, config worker.Config) {
		_, err := c.Push(t.Context(), []client.Item{{Queue: config.Queue, Payload: []byte("1")}})
		require.NoError(t, err)

		failures := make(chan int, 2)
		config.Backoff = func(failure int) time.Duration {
			failures <- failure
			return 0
		}

		ctx, stop := context.WithTimeout(t.Context(), testkit.Timeout)
		defer stop()
		var calls atomic.Int64
		err = worker.Run(ctx, c, config, worker.Handle(func(context.Context, worker.Message[int]) error {
			switch calls.Add(1) {
			case 11, 13:
				return errors.New("failed")
			case 14:
				stop()
				return nil
			}
			return worker.Snooze(0)
		}))
		require.NoError(t, err)
		require.Len(t, failures, 2)
		require.Equal(t, []int{1, 2}, []int{<-failures, <-failures})
	})
}
