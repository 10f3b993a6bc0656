package worker_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/trace"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/client/worker"
	"waggle/engine"
	"waggle/engine/enginetest"
	"waggle/internal/testkit"
)

type (
	message = worker.Message[int]
	fixture struct {
		*testing.T
		client *client.Client
		stream *client.Stream[int]
		config worker.Config
		events chan string
	}
)

var errFailed = errors.New("failed")

// TestSDK runs every case over HTTP and embedded.
func TestSDK(t *testing.T) {
	b := enginetest.New(t, func(c *engine.Config) { c.Listen = "127.0.0.1:0" })
	remote, err := client.New(client.Config{URLs: []string{b.URL()}})
	require.NoError(t, err)
	t.Cleanup(remote.Close)
	cases := map[string]func(*fixture){
		"order": keysStayInOrder, "metadata": metadataArrives, "retries": failuresCountPerMessage, "batch": aFailedBatchIsSplit, "set aside": failuresAreSetAside,
		"versions": unknownVersionsWait, "stop": aStopHandsWorkBack, "lease": leasesAreRenewedAndLost, "transaction": transactionsAreAtomic, "refusal": aBadSendFailsAlone,
		"keyless": aKeylessItemIsStoredOnce, "maxBytes": aPopEndsAtMaxBytes,
		"stalled": largeMessagesPassAStalledPartition, "trimmed": trimmedMessagesKeepTheirOrderAndAttempts,
	}
	var running sync.WaitGroup // the cases mostly wait, so they ignore -parallel
	for transport, c := range map[string]*client.Client{"http": remote, "embedded": b.Client()} {
		for name, test := range cases {
			running.Go(func() {
				t.Run(transport+"/"+name, func(t *testing.T) { test(newFixture(t, c)) })
			})
		}
	}
	running.Wait()
}

func newFixture(t *testing.T, c *client.Client) *fixture {
	config := worker.Config{
		Queue: t.Name(), Group: "g", Logger: slog.New(slog.DiscardHandler),
		Backoff: func(int) time.Duration { return time.Millisecond },
	}
	return &fixture{t, c, client.NewStream[int](c, t.Name(), client.WithKey("k")), config, make(chan string, 1000)}
}

func (f *fixture) send(values ...int) {
	for _, value := range values {
		require.NoError(f, f.stream.Send(f.Context(), value))
	}
}

func (f *fixture) start(ctx context.Context, handlers ...worker.Handler) (wait func()) {
	done := make(chan error, 1)
	go func() { done <- worker.Run(ctx, f.client, f.config, handlers...) }()
	wait = sync.OnceFunc(func() { require.NoError(f, <-done) })
	f.Cleanup(wait)
	return wait
}

// recording reports "value/attempt" before each call.
func (f *fixture) recording(handle func(context.Context, message) error) worker.Handler {
	return worker.Handle(func(ctx context.Context, m message) error {
		f.events <- fmt.Sprintf("%d/%d", m.Value, m.DeliveryAttempt)
		return handle(ctx, m)
	})
}

func succeed(context.Context, message) error { return nil }

func (f *fixture) expect(events string) {
	f.Helper()
	for want := range strings.FieldsSeq(events) {
		select {
		case got := <-f.events:
			require.Equal(f, want, got)
		case <-time.After(time.Minute):
			f.Fatalf("no event %s", want)
		}
	}
}

func (f *fixture) expectDead(queue string, payloads ...string) {
	require.EventuallyWithT(f, func(t *assert.CollectT) {
		letters, _ := f.client.DeadLetters(f.Context(), client.DeadLetterQuery{Queue: queue})
		var got []string
		for _, letter := range letters {
			got = append(got, string(letter.Data))
		}
		require.ElementsMatch(t, payloads, got)
	}, time.Minute, 50*time.Millisecond)
}

func keysStayInOrder(f *fixture) {
	const keys, each = 20, 20
	var next [keys]atomic.Int64
	var active atomic.Int64
	f.config.Concurrency = 3
	f.start(f.Context(), worker.Handle(func(_ context.Context, m message) error {
		defer active.Add(-1)
		f.events <- fmt.Sprint(active.Add(1) <= 3 && next[m.Value%keys].Add(1)-1 == int64(m.Value/keys))
		testkit.Pace(time.Millisecond)
		return nil
	}))
	var senders errgroup.Group
	for key := range keys {
		senders.Go(func() (err error) {
			for n := 0; n < each && err == nil; n++ {
				err = f.stream.Send(f.Context(), n*keys+key, client.WithKey(fmt.Sprint(key)))
			}
			return err
		})
	}
	require.NoError(f, senders.Wait())
	f.expect(strings.Repeat("true ", keys*each))
}

func metadataArrives(f *fixture) {
	span := trace.NewSpanContext(trace.SpanContextConfig{TraceID: trace.TraceID{1}, SpanID: trace.SpanID{2}})
	for range 2 {
		require.NoError(f, f.stream.Send(trace.ContextWithSpanContext(f.Context(), span), 1, client.WithHeader("h", "é"), client.WithTransactionID("t"), client.WithSchemaVersion(1)))
	}
	plain, err := f.client.Pop(f.Context(), client.PopRequest{Queue: f.Name()})
	require.NoError(f, err)
	require.Len(f, plain.Messages, 1)
	f.config.Middleware = []worker.Middleware{func(next worker.Func) worker.Func {
		return func(ctx context.Context, messages []client.Message) error {
			f.events <- trace.SpanContextFromContext(ctx).TraceID().String()
			return next(ctx, messages)
		}
	}}
	f.start(f.Context(), worker.Handle(func(_ context.Context, m message) error {
		m.LeaseID, m.Group = plain.LeaseID, plain.Group
		assert.Equal(f, plain.Messages[0], m.Message)
		f.events <- m.Key + m.Headers["h"]
		return nil
	}))
	f.expect(span.TraceID().String() + " ké")
}

func failuresCountPerMessage(f *fixture) {
	f.send(1, 2, 3, 4, 5)
	f.start(f.Context(), f.recording(func(_ context.Context, m message) error {
		switch {
		case m.Value == 1 && m.DeliveryAttempt < 3:
			panic("boom")
		case m.Value == 2 && m.DeliveryAttempt < 4:
			return worker.RetryAfter(time.Millisecond, errFailed)
		case m.Value == 3:
			return errFailed
		case m.Value == 4:
			return fmt.Errorf("wrapped: %w", worker.DeadLetter(errFailed))
		}
		return nil
	}))
	f.expect("1/1 1/2 1/3 2/1 2/2 2/3 2/4 3/1 3/2 3/3 3/4 4/1 5/1")
	f.expectDead(f.Name(), "3", "4")
}

func aFailedBatchIsSplit(f *fixture) {
	_, err := f.client.Configure(f.Context(), client.Configuration{Queue: f.Name(), Options: map[string]any{"dedupWindowSeconds": 0}})
	require.NoError(f, err)
	for _, payload := range []string{"1", "2", `"text"`, "4", "5"} { // acks must tell equal IDs apart
		require.NoError(f, f.stream.SendItems(f.Context(), client.Item{TransactionID: "same", Payload: []byte(payload)}))
	}
	f.start(f.Context(), worker.HandleBatch(func(_ context.Context, batch []message) error {
		f.events <- fmt.Sprint(batch[0].Value, "-", batch[len(batch)-1].Value)
		return nil
	}))
	f.expect("1-1 2-2 4-5")
	f.expectDead(f.Name(), `"text"`)
}

func failuresAreSetAside(f *fixture) {
	f.send(1, 2)
	f.config.SetAside, f.config.Concurrency = 2, 1
	f.start(f.Context(), f.recording(func(_ context.Context, m message) error { return map[int]error{1: errFailed}[m.Value] }))
	f.expect("1/1 2/1 1/2 1/3")
	f.expectDead(f.config.RetryQueue(), "1")
	other, err := f.client.Pop(f.Context(), client.PopRequest{Queue: f.Name()})
	require.NoError(f, err)
	require.Len(f, other.Messages, 2, "other groups see no copies")
}

func unknownVersionsWait(f *fixture) {
	f.send(1)
	require.NoError(f, f.stream.Send(f.Context(), 2, client.WithSchemaVersion(2)))
	f.send(3)
	ctx, stop := context.WithCancel(f.Context())
	wait := f.start(ctx, f.recording(succeed))
	f.expect("1/1")
	stop()
	wait()
	f.start(f.Context(), f.recording(succeed), f.recording(succeed).Versions(2))
	f.expect("2/1 3/1")
}

func aStopHandsWorkBack(f *fixture) {
	f.send(1, 2, 3)
	f.config.Lease = time.Hour
	ctx, stop := context.WithCancel(f.Context())
	f.start(ctx, f.recording(func(ctx context.Context, _ message) error {
		stop()
		return ctx.Err()
	}))()
	require.Len(f, f.events, 1)
	f.start(f.Context(), f.recording(succeed))
	f.expect("1/1 2/1 3/1")
}

// leasesAreRenewedAndLost checks the responses that TestAHandlerDoesNotOutliveItsLease takes from a stub.
func leasesAreRenewedAndLost(f *fixture) {
	f.send(1)
	request := client.PopRequest{Queue: f.Name(), Group: "g", Mode: "all", Lease: time.Hour, Wait: true, Compact: true}
	popped, err := f.client.Pop(f.Context(), request)
	require.NoError(f, err)

	extension, err := f.client.Extend(f.Context(), popped.LeaseID, time.Hour)
	require.NoError(f, err)
	require.True(f, extension.Success)

	_, err = f.client.Seek(f.Context(), client.SeekRequest{Queue: f.Name(), Group: "g"})
	require.NoError(f, err)
	extension, err = f.client.Extend(f.Context(), popped.LeaseID, time.Hour)
	require.NoError(f, err)
	require.False(f, extension.Success)
}

func transactionsAreAtomic(f *fixture) {
	f.send(1, 2)
	popped, err := f.client.Pop(f.Context(), client.PopRequest{Queue: f.Name()})
	require.NoError(f, err)
	t := client.Transaction{
		Ack: []client.Ack{popped.Messages[0].Ack()}, Push: []client.Item{{Queue: f.Name() + "/out", TransactionID: "t"}},
		KV: []client.KVOp{client.KVPut("n", f.Name(), nil).IfAbsent().OrRollback()}, Timers: []client.TimerOp{client.TimerAfter("t", time.Hour, client.Item{Queue: f.Name()})},
	}
	result, err := f.client.Transact(f.Context(), t)
	require.NoError(f, err)
	require.True(f, result.Push[0].Status == client.Queued && result.Ack[0].Success && result.KV[0].Applied && result.Timers[0].OK)
	for want, t := range map[error]client.Transaction{
		client.ErrDuplicate: {Push: t.Push}, client.ErrPrecondition: {KV: t.KV}, client.ErrLeaseLost: {Ack: []client.Ack{{TransactionID: "none", PartitionID: popped.PartitionID}}},
	} {
		_, err = f.client.Transact(f.Context(), t)
		require.ErrorIs(f, err, want)
		require.NotErrorIs(f, err, client.ErrOutcomeUnknown)
	}
}

func aBadSendFailsAlone(f *fixture) {
	errs := make([]error, 20)
	var senders sync.WaitGroup
	for i := range errs {
		senders.Go(func() { errs[i] = f.stream.Send(f.Context(), i, client.WithKey(strings.Repeat("k", 1024+i%2))) })
	}
	senders.Wait()
	for i := 0; i < len(errs); i += 2 {
		require.NoError(f, errs[i])
		require.ErrorIs(f, errs[i+1], client.ErrInvalid)
	}
	f.config.Group = strings.Repeat("g", 2000)
	require.ErrorIs(f, worker.Run(f.Context(), f.client, f.config, f.recording(succeed)), client.ErrInvalid)
}
