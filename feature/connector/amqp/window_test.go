package amqp

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
)

func TestAFullWindowPausesReadingUntilItHasRoomOrIsClosed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		w := newWindow(near)
		defer func() { _ = w.Close() }()
		go func() { _, _ = far.Write([]byte("ab")) }()

		done := make(chan error, 1)
		startPausedRead := func() {
			w.add(windowBytes)
			go func() {
				_, err := w.Read(make([]byte, 1))
				done <- err
			}()
			time.Sleep(time.Hour)
			require.Empty(t, done)
		}

		require.NoError(t, w.SetReadDeadline(time.Now().Add(time.Minute)))
		startPausedRead()
		w.add(-windowBytes)
		require.NoError(t, <-done, "a pause is not a missed heartbeat")

		startPausedRead()
		require.NoError(t, w.Close())
		require.ErrorIs(t, <-done, io.ErrClosedPipe)
	})
}

func TestABatchEndsAtItsByteLimit(t *testing.T) {
	t.Parallel()
	j := &journal{}
	body := make([]byte, batchBytes/2)
	arrived := make(chan amqp.Delivery, 3)
	for tag := range uint64(3) {
		arrived <- amqp.Delivery{Acknowledger: j, DeliveryTag: tag + 1, Body: body}
	}
	close(arrived)

	err := receive(t.Context(), arrived, func([]connector.Message) error { return nil })
	require.ErrorIs(t, err, errCancelled)
	require.Equal(t, []string{"ack 2 true", "ack 3 true"}, j.events)
}

// requireBacklogPasses stores a backlog of twice the window.
func (q queue) requireBacklogPasses(t *testing.T) {
	const size, count = 1 << 20, 2 * windowBytes >> 20
	for i := range count {
		q.publish(t, amqp.Publishing{Body: append(make([]byte, size), byte(i))})
	}

	ctx, stop := context.WithTimeout(t.Context(), 3*time.Minute)
	defer stop()
	stored := 0
	err := Driver.Consume(ctx, &q.source, func(_ context.Context, messages []connector.Message) error {
		for _, m := range messages {
			require.EqualValues(t, stored, m.Body[size])
			stored++
		}
		if stored == count {
			stop()
		}
		return nil
	})
	require.ErrorIs(t, err, context.Canceled)
	q.await(t, 0, 0)
}
