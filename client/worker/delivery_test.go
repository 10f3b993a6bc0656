package worker_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
	"waggle/engine"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// openEngine starts a broker in the test process. It also listens for HTTP.
func openEngine(t *testing.T, database *pgtest.Database) *engine.Engine {
	e, err := engine.Open(t.Context(), engine.Config{
		DatabaseURL: database.URL, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, e.Close(context.WithoutCancel(t.Context()))) })
	return e
}

// TestKeyAndMessageDelivery runs every case over HTTP and embedded.
func TestKeyAndMessageDelivery(t *testing.T) {
	t.Parallel()
	b := openEngine(t, pgtest.New(t, pgtest.Finalized()))
	cases := map[string]func(*fixture){
		"order":       keysStayInOrder,
		"retries":     failuresCountPerMessage,
		"stop":        aStopUsesUpNoAttempt,
		"concurrent":  onePartitionFillsAllSlots,
		"failing key": aFailingKeyDelaysNoOther,
		"batch":       aBadMessageLeavesItsBatch,
		"transaction": aHandlerAcksInATransaction,
		"seek":        aSeekCancelsHandlers,
		"mismatch":    anotherModeIsRefused,
	}

	var running sync.WaitGroup // the cases mostly wait, so they ignore -parallel
	for transport, c := range map[string]*client.Client{"http": testkit.NewClient(t, b.URL()), "embedded": b.Client()} {
		for name, test := range cases {
			running.Go(func() {
				t.Run(transport+"/"+name, func(t *testing.T) {
					config := worker.Config{
						Queue: t.Name(), Group: "g", Delivery: worker.PerKey, Logger: slog.New(slog.DiscardHandler),
						Backoff: func(int) time.Duration { return time.Millisecond },
					}
					stream := client.NewStream[int](c, t.Name(), client.WithKey("k"))
					test(&fixture{t, c, stream, config, make(chan string, 1000)})
				})
			})
		}
	}
	running.Wait()
}

// sendToOnePartition sends a message for each key. The values count from 0.
func (f *fixture) sendToOnePartition(keys ...string) {
	items := make([]client.Item, len(keys))
	for i, key := range keys {
		items[i] = client.Item{Queue: f.Name(), Partition: "p", Key: key, Payload: []byte(strconv.Itoa(i))}
	}
	_, err := f.client.Push(f.Context(), items)
	require.NoError(f, err)
}

func awaitPending(t *testing.T, c *client.Client, queue string, pending int64) {
	testkit.EventuallyEvery(t, 20*time.Millisecond, fmt.Sprint(pending, " messages are unfinished"), func() bool {
		state, err := c.Delivery(t.Context(), client.DeliveryQuery{Queue: queue, Group: "g"})
		return err == nil && state.Subscription != nil && state.Pending == pending
	})
}

func onePartitionFillsAllSlots(f *fixture) {
	const slots = 100
	f.sendToOnePartition(keyless(slots)...)
	f.config.Delivery, f.config.Concurrency = worker.PerMessage, slots

	var arrived sync.WaitGroup
	arrived.Add(slots)
	f.start(f.Context(), worker.Handle(func(context.Context, message) error {
		arrived.Done()
		arrived.Wait()
		f.events <- "together"
		return nil
	}))

	f.expect(strings.Repeat("together ", slots))
	awaitPending(f.T, f.client, f.Name(), 0)
}

func aFailingKeyDelaysNoOther(f *fixture) {
	f.sendToOnePartition("bad", "good", "bad", "good")
	f.config.Concurrency = 1
	f.start(f.Context(), f.recording(func(_ context.Context, m message) error {
		return map[string]error{"bad": worker.RetryAfter(time.Hour, errFailed)}[m.Key]
	}))

	f.expect("0/1 1/1 3/1")
	awaitPending(f.T, f.client, f.Name(), 2)
	require.Empty(f, f.events)
}

func aStopUsesUpNoAttempt(f *fixture) {
	options := map[string]any{"retryLimit": 0}
	_, err := f.client.Configure(f.Context(), client.Configuration{Queue: f.Name(), Options: options})
	require.NoError(f, err)
	f.send(1, 2)
	f.config.Lease, f.config.StopTimeout = time.Hour, time.Millisecond

	ctx, stop := context.WithCancel(f.Context())
	f.start(ctx, worker.Handle(func(ctx context.Context, _ message) error {
		stop()
		return hang(ctx)
	}))()

	f.start(f.Context(), f.recording(succeed))
	f.expect("1/1 2/1")
}

func aBadMessageLeavesItsBatch(f *fixture) {
	options := map[string]any{"dedupWindowSeconds": 0}
	_, err := f.client.Configure(f.Context(), client.Configuration{Queue: f.Name(), Options: options})
	require.NoError(f, err)
	for _, payload := range []string{"1", `"text"`, "3"} { // acks must tell equal IDs apart
		require.NoError(
			f,
			f.stream.SendItems(f.Context(), client.Item{TransactionID: "same", Payload: []byte(payload)}),
		)
	}

	f.config.Delivery, f.config.Concurrency = worker.PerMessage, 1
	f.config.Middleware = []worker.Middleware{func(next worker.Func) worker.Func {
		return func(ctx context.Context, messages []client.Message) error {
			f.events <- fmt.Sprint("batch:", len(messages))
			return next(ctx, messages)
		}
	}}
	f.start(f.Context(), worker.HandleBatch(func(_ context.Context, batch []message) error {
		f.events <- strconv.Itoa(batch[0].Value)
		return nil
	}))

	f.expect("batch:3 batch:1 1 batch:1 batch:1 3")
	f.expectDead(f.Name(), `"text"`)
}

func aHandlerAcksInATransaction(f *fixture) {
	f.send(1, 2, 3)
	out := f.Name() + "/out"
	f.start(f.Context(), worker.Handle(func(ctx context.Context, m message) error {
		_, err := f.client.Transact(ctx, client.Transaction{
			Group: m.Group, Ack: []client.Ack{m.Ack()}, Push: []client.Item{{Queue: out, Payload: m.Data}},
		})
		f.events <- fmt.Sprint(m.Value, "/", err)
		return err
	}))

	f.expect("1/<nil> 2/<nil> 3/<nil>")
	require.Len(f, testkit.FiredMessages(f, f.client, out), 3)
}

func aSeekCancelsHandlers(f *fixture) {
	f.send(1)
	f.config.Lease = 2 * time.Second
	var calls atomic.Int64
	f.start(f.Context(), worker.Handle(func(ctx context.Context, _ message) error {
		if calls.Add(1) > 1 {
			return nil
		}

		_, err := f.client.Seek(f.Context(), client.SeekRequest{Queue: f.Name(), Group: "g"})
		assert.NoError(f, err)
		<-ctx.Done()
		assert.ErrorIs(f, context.Cause(ctx), client.ErrLeaseLost)
		f.events <- "cancelled"
		return ctx.Err()
	}))

	f.expect("cancelled")
}

func anotherModeIsRefused(f *fixture) {
	request := client.ConfigureGroupRequest{Queue: f.Name(), Group: "g", Delivery: client.PerMessage}
	_, err := f.client.ConfigureGroup(f.Context(), request)
	require.NoError(f, err)

	for _, mode := range []client.DeliveryMode{worker.PerKey, ""} {
		f.config.Delivery = mode
		err := worker.Run(f.Context(), f.client, f.config, worker.Handle(succeed))
		require.ErrorIs(f, err, client.ErrDeliveryMismatch)
		require.ErrorContains(f, err, "waggle group configure")
	}

	healthy := worker.Config{Queue: f.Name() + "/other", Delivery: worker.PerKey}
	f.config.Delivery = worker.PerKey
	err = worker.RunPool(f.Context(), f.client, worker.PoolConfig{},
		worker.Serve(healthy, worker.Handle(succeed)), worker.Serve(f.config, worker.Handle(succeed)))
	require.ErrorIs(f, err, client.ErrDeliveryMismatch)
}

func TestABrokerWithoutDeliveryModesIsRefused(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		status int
		join   string
		err    error
		want   []string
	}{
		"before the first pop":       {http.StatusNotFound, `{"code":"no_such_route"}`, client.ErrUnsupported, nil},
		"when a response lacks echo": {http.StatusOK, `{}`, client.ErrDeliveryUnsupported, []string{"retry 1"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newStubBroker("p")
			join := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(row.status)
				_, _ = fmt.Fprint(w, row.join)
			}))
			defer join.Close()
			c, err := client.New(client.Config{URLs: []string{join.URL}, Direct: ignoringDelivery{b}})
			require.NoError(t, err)
			defer c.Close()
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()

			err = worker.Run(ctx, c, worker.Config{Queue: "q", Delivery: worker.PerKey}, worker.Handle(succeed))
			require.ErrorIs(t, err, row.err)
			require.ErrorContains(t, err, "upgrade all brokers")
			require.Equal(t, row.want, b.events)
		})
	}
}

// ignoringDelivery leases one partition whatever the pop asks for, as release 0.3.0 does.
type ignoringDelivery struct{ *stubBroker }

func (b ignoringDelivery) Pop(ctx context.Context, r client.PopRequest) (*client.PopAnswer, error) {
	r.Partitions = 1
	return b.stubBroker.Pop(ctx, r)
}
