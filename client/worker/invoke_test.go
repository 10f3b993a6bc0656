package worker_test

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/testkit"
)

func TestAHandlerTimeoutIsAFailure(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", "fails", "finishes late")
		config := b.config("q", worker.PerKey, 2)
		config.HandlerTimeout = time.Minute
		b.start(config, worker.Handle(func(ctx context.Context, m message) error {
			if m.DeliveryAttempt > 1 {
				return nil
			}

			<-ctx.Done()
			assert.ErrorIs(t, context.Cause(ctx), worker.ErrHandlerTimeout)
			return map[string]error{"fails": ctx.Err()}[m.Key]
		}))

		time.Sleep(2 * time.Minute)
		b.requireCounts("q", 0, 0)
		failed := b.applied(client.AckFailed)
		require.Len(t, failed, 1)
		require.Equal(t, "handler timeout exceeded: context deadline exceeded", failed[0].Error)
		require.Equal(t, time.Minute, failed[0].at.Truncate(time.Second))
	})
}

func TestAnAbandonedHandlerKeepsItsKeyButNotItsLease(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", "stuck", "stuck")
		config := b.config("q", worker.PerKey, 2)
		config.HandlerTimeout = 11 * time.Second
		release := make(chan struct{})
		var started journal[int]
		handler := worker.Handle(func(_ context.Context, m message) error {
			started.add(m.Value)
			if m.Key == "stuck" {
				<-release
			}
			return nil
		})
		stop := b.start(config, handler)

		time.Sleep(time.Minute)
		b.push("q", "other")
		time.Sleep(time.Minute)
		stop()

		failed := b.applied(client.AckFailed)
		require.Len(t, failed, 1)
		require.Equal(t, 16*time.Second, failed[0].at.Truncate(time.Second))
		require.Equal(t, 2, b.extensions)
		require.Contains(t, b.log.String(), "the handler ignores its context")

		b.start(config, handler)
		time.Sleep(time.Minute)
		assert.Equal(t, []int{0, 2}, started.all(), "not even another Run starts the key")

		close(release)
		time.Sleep(time.Minute)
		require.Equal(t, []int{0, 2, 0, 1}, started.all())
		b.requireCounts("q", 0, 0)
	})
}

func TestAnAbandonedHandlerKeepsItsSlot(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", keyless(3)...)
		config := b.config("q", worker.PerMessage, 1)
		config.HandlerTimeout = time.Second
		release := make(chan struct{})
		var started atomic.Int64
		b.start(config, worker.Handle(func(context.Context, message) error {
			started.Add(1)
			<-release
			return nil
		}))

		time.Sleep(time.Minute)
		assert.EqualValues(t, 1, started.Load())

		close(release)
		time.Sleep(time.Second)
		b.requireCounts("q", 0, 0)
	})
}

func TestHandlerTimeoutWithPartitionDelivery(t *testing.T) {
	t.Parallel()
	const continues = "handle 1, failed 1, handle 3, completed 3, handle 4, completed 4"
	for name, row := range map[string]struct {
		// ignores is how long the first handler continues after its timeout.
		ignores time.Duration
		want    string
	}{
		"a timeout fails":               {0, continues},
		"an abandoned slot is occupied": {2 * time.Hour, "handle 1, failed 1"},
		"an abandoned slot is freed":    {time.Minute, continues},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				b := newStubBroker("p", "p", "other", "p")
				config := worker.Config{Group: t.Name(), Concurrency: 1, HandlerTimeout: time.Second}
				b.run(t, config, func(ctx context.Context, m message) error {
					if m.Value == 1 {
						<-ctx.Done()
						time.Sleep(row.ignores)
					}
					return ctx.Err()
				})

				require.Less(t, time.Since(began), 61*time.Minute, "Run does not wait for an abandoned handler")
				time.Sleep(row.ignores)
				require.Equal(t, row.want, strings.Join(b.events, ", "))
			})
		})
	}
}

func TestAPartitionWaitsForItsAbandonedHandler(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newStubBroker("p")
		config := worker.Config{Group: t.Name(), HandlerTimeout: time.Second}
		time.AfterFunc(time.Minute, func() {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.messages = []client.Message{{TransactionID: "2", PartitionID: "p", Data: []byte("2")}}
		})
		b.run(t, config, func(context.Context, message) error {
			time.Sleep(10 * time.Minute)
			return nil
		})

		require.Equal(t, []string{"handle 1", "failed 1", "retry 2"}, b.events)
	})
}

func TestTheHintAboutConcurrencyIsLoggedOnce(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		config worker.Config
		took   time.Duration
		want   int
	}{
		"slots stay unused":      {worker.Config{Concurrency: 500}, time.Second, 1},
		"concurrency is reached": {worker.Config{Concurrency: 2}, time.Second, 0},
		"nothing waits long":     {worker.Config{Concurrency: 500}, time.Millisecond, 0},
		"partitions were chosen": {worker.Config{Concurrency: 500, Delivery: worker.PerPartition}, time.Second, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c, err := client.New(client.Config{Direct: newStubBroker("a", "a", "a", "b", "b", "b")})
				require.NoError(t, err)
				ctx, stop := context.WithTimeout(t.Context(), time.Minute)
				defer stop()

				log := testkit.NewLog()
				row.config.Queue, row.config.Logger = "q", slog.New(slog.NewTextHandler(log, nil))
				require.NoError(t, worker.Run(ctx, c, row.config, sleeping(row.took)))
				require.Equal(t, row.want, strings.Count(log.String(), "worker.PerKey"))
			})
		})
	}
}
