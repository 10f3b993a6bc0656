package waggletest_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/waggletest"
	"waggle/client/worker"
)

func TestEveryWayOfSendingIsRecorded(t *testing.T) {
	recorder := waggletest.NewRecorder()
	c := recorder.Client()
	item := client.Item{
		Queue: "a", Partition: "p", TransactionID: "id", Key: "k", Payload: []byte(`{"n":9007199254740993}`),
		Headers: map[string]string{"h": "v"}, SchemaVersion: 2, Delay: time.Hour,
	}

	require.NoError(t, client.NewStream[any](c, "a").SendItems(t.Context(), item))
	_, err := c.Push(t.Context(), []client.Item{item, {Queue: "b", DeliverAt: time.Unix(2e9, 0)}})
	require.NoError(t, err)
	result, err := c.Transact(t.Context(), client.Transaction{Push: []client.Item{item}, Ack: []client.Ack{{}}})
	require.NoError(t, err)
	require.Equal(t, client.Scheduled, result.Push[0].Status)
	require.True(t, result.Ack[0].Success)

	clear(recorder.Sent("a")[0].Headers)
	require.Equal(t, []client.Item{item, item, item}, recorder.Sent("a"))
	require.EqualValues(t, 2e9, recorder.Sent("b")[0].DeliverAt.Unix())
	require.Len(t, recorder.Sent(""), 4)

	recorder.Clear()
	require.Empty(t, recorder.Sent(""))
}

func TestFailedRequestsRecordNothing(t *testing.T) {
	recorder := waggletest.NewRecorder()
	c := recorder.Client()
	stream := client.NewStream[int](c, "q")

	transaction := client.Transaction{Push: []client.Item{{Queue: "q"}}, KV: []client.KVOp{client.KVGet("n", "k")}}
	_, err := c.Transact(t.Context(), transaction)
	require.ErrorContains(t, err, "enginetest")

	handler := worker.Handle(func(context.Context, worker.Message[int]) error { return nil })
	for _, delivery := range []client.DeliveryMode{worker.PerKey, worker.PerPartition} {
		err = worker.Run(t.Context(), c, worker.Config{Queue: "q", Delivery: delivery}, handler)
		require.ErrorIs(t, err, client.ErrInvalid)
	}

	recorder.FailSends(true)
	require.ErrorIs(t, stream.Send(t.Context(), 1), client.ErrForbidden)
	require.Empty(t, recorder.Sent(""))

	recorder.FailSends(false)
	require.NoError(t, stream.Send(t.Context(), 1))
}

func TestBytesReachTheHandler(t *testing.T) {
	recorder := waggletest.NewRecorder()
	images := client.NewStreamWithCodec(recorder.Client(), "images", client.BytesCodec{}, client.WithKey("k"))
	require.NoError(t, images.Send(t.Context(), []byte{0xff, 0}))
	sent := recorder.Sent("images")[0]
	require.Equal(t, []byte{0xff, 0}, sent.Bytes)

	var got worker.Message[[]byte]
	handler := worker.HandleWithCodec(client.BytesCodec{}, func(_ context.Context, m worker.Message[[]byte]) error {
		got = m
		return nil
	})
	require.Equal(t, worker.Outcome{Status: client.Completed}, waggletest.RunHandler(t.Context(), handler, sent, 3))
	require.Equal(t, sent.Bytes, got.Value)
	require.Equal(t, "k", got.Key)
	require.Equal(t, 3, got.DeliveryAttempt)
}

func TestPanicsAndBadPayloadsEndAsInAWorker(t *testing.T) {
	handler := worker.Handle(func(context.Context, worker.Message[int]) error { panic("bug") })
	for data, want := range map[string]client.AckStatus{`1`: client.AckFailed, `"text"`: client.DeadLetter} {
		outcome := waggletest.RunHandler(t.Context(), handler, client.Item{Payload: []byte(data)}, 1)
		require.Equal(t, want, outcome.Status)
		require.Error(t, outcome.Err)
		require.False(t, outcome.HasDelay)
	}
}

func TestASubmittedJobReportsItsResultAndProgress(t *testing.T) {
	recorder := waggletest.NewRecorder()
	job, err := client.NewStream[int](recorder.Client(), "q").Submit(t.Context(), "g", 21)
	require.NoError(t, err)
	_, err = job.Wait(t.Context())
	require.ErrorContains(t, err, "enginetest")

	double := worker.Handle(func(_ context.Context, m worker.Message[int]) error {
		require.NoError(t, m.Progress("half"))
		return m.SetResult(2 * m.Value)
	})
	outcome := waggletest.RunHandler(t.Context(), double, recorder.Sent("q")[0], 1)
	require.Equal(t, worker.Outcome{Status: client.Completed, Result: "42", Progress: `"half"`}, outcome)
}
