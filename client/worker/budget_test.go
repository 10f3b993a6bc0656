package worker_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
)

// padded lengthens a JSON value to the size.
func padded(value []byte, size int) []byte {
	return slices.Concat(value, bytes.Repeat([]byte{' '}, size-len(value)))
}

func (b *stubBroker) pad(size int) {
	for i := range b.messages {
		b.messages[i].Data = padded(b.messages[i].Data, size)
	}
}

func TestMessagesBeyondTheAllowanceAreHandedBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newStubBroker("a", "a", "a", "a", "b", "b")
		b.pad(10_000)
		b.run(t, worker.Config{MaxBytes: 16 * 25_000}, succeed)

		require.ElementsMatch(t, []string{"handle 1", "handle 2", "completed 2", "retry 3", "retry 5"}, b.events)
		for _, ack := range b.acks {
			require.Equal(t, ack.Status == client.Retry, ack.Sequential, "handing back costs no attempt")
		}
	})
}

// singleMessages is a broker that responds with one partition at a time.
type singleMessages struct{ *stubBroker }

func (b singleMessages) Pop(ctx context.Context, r client.PopRequest) (*client.PopAnswer, error) {
	r.Partitions = 1
	return b.stubBroker.Pop(ctx, r)
}

func TestAWorkerStopsPoppingAtItsByteLimit(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ size, started int }{
		"messages of a quarter of the limit": {25_000, 4},
		"messages larger than the limit":     {200_000, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newStubBroker(strings.Split("abcdefgh", "")...)
			b.pad(test.size)
			c, err := client.New(client.Config{Direct: singleMessages{b}})
			require.NoError(t, err)

			var started atomic.Int32
			resume := make(chan struct{})
			handler := worker.Handle(func(context.Context, message) error {
				started.Add(1)
				<-resume
				return nil
			})
			ctx, stop := context.WithCancel(t.Context())
			done := make(chan error)
			go func() { done <- worker.Run(ctx, c, worker.Config{Queue: "q", MaxBytes: 100_000}, handler) }()

			synctest.Wait()
			atLimit := started.Load()
			close(resume)
			synctest.Wait()
			stop()
			require.NoError(t, <-done)
			require.EqualValues(t, test.started, atLimit, name)
			require.EqualValues(t, 8, started.Load(), name)
		})
	}
}

func (f *fixture) pushPadded(partition string, size int, values ...int) {
	var items []client.Item
	for _, value := range values {
		payload := fmt.Appendf(nil, "%d", value)
		items = append(items, client.Item{
			Queue: f.Name(), Partition: partition, Payload: payload,
			Headers: map[string]string{"padding": strings.Repeat("x", size)},
		})
	}
	_, err := f.client.Push(f.Context(), items)
	require.NoError(f, err)
}

func largeMessagesPassAStalledPartition(f *fixture) {
	f.config.MaxBytes = 4000
	stalled := make(chan struct{})
	defer close(stalled)
	f.pushPadded("stalled", 5000, 0, 0, 0)
	f.start(f.Context(), worker.Handle(func(_ context.Context, m message) error {
		f.events <- fmt.Sprintf("%d/%d", m.Value, m.DeliveryAttempt)
		if m.Value == 0 {
			<-stalled
		}
		return nil
	}))
	f.expect("0/1")

	f.pushPadded("moving", 5000, 1, 2)
	f.pushPadded("moving", 10, 3)
	f.expect("1/1 2/1 3/1")
}

func trimmedMessagesKeepTheirOrderAndAttempts(f *fixture) {
	f.config.MaxBytes = 16 * 5000
	f.pushPadded("p", 2000, 1, 2, 3, 4, 5)
	f.start(f.Context(), worker.HandleBatch(func(_ context.Context, batch []message) error {
		for _, m := range batch {
			f.events <- fmt.Sprintf("%d/%d", m.Value, m.DeliveryAttempt)
		}
		return nil
	}))
	f.expect("1/1 2/1 3/1 4/1 5/1")
}

func aPopEndsAtMaxBytes(f *fixture) {
	for value := range 5 { // one segment each
		f.pushPadded("p", 1000, value)
	}
	pop := func(r client.PopRequest) int {
		r.Queue, r.Mode = f.Name(), "all"
		answer, err := f.client.Pop(f.Context(), r)
		require.NoError(f, err)
		return len(answer.Messages)
	}

	require.Equal(f, 5, pop(client.PopRequest{Group: "unlimited"}))
	require.Equal(f, 2, pop(client.PopRequest{Group: "limited", MaxBytes: 2500}))
	require.Equal(f, 1, pop(client.PopRequest{Group: "tiny", MaxBytes: 1}))
	require.Equal(f, 2, pop(client.PopRequest{Group: "auto", MaxBytes: 2500, AutoAck: true}))
	require.Equal(f, 2, pop(client.PopRequest{Group: "auto", MaxBytes: 2500, AutoAck: true, Batch: 3}), "cached claim")

	for value := range 5 {
		f.pushPadded("other", 1000, value)
	}
	require.Equal(f, 2, pop(client.PopRequest{Group: "wide", MaxBytes: 2500, Partitions: 2}))
}
