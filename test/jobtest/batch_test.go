package jobtest

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
)

// startBatch starts a batch of three jobs, and sends the first.
func (s scene) startBatch(headers map[string]string) *worker.Batch {
	batch := worker.NewBatch(s.client, s.name, s.name+".done")
	first := client.Item{Queue: s.name, Partition: "p", TransactionID: "a", Payload: []byte("1"), Headers: headers}
	s.must(batch.Start(s.t.Context(), 3, time.Hour, first))
	return batch
}

func (s scene) take() worker.Message[int] {
	request := client.PopRequest{Queue: s.name, Group: s.group, Delivery: client.PerKey, Batch: 1, Wait: true}
	got, err := s.client.Pop(s.t.Context(), request)
	require.NoError(s.t, err)
	return worker.Message[int]{Message: got.Messages[0]}
}

func (s scene) replay(scope client.ReplayScope) {
	s.must(s.client.ReplayDeadLetters(s.t.Context(), client.ReplayManyRequest{Queue: s.name, Scope: scope}))
}

// leaves checks the batch's counter after a call that returned the error.
func (s scene) leaves(want string, err error) {
	s.t.Helper()
	require.NoError(s.t, err)
	left, err := s.client.KV(s.t.Context(), client.KVGet("batch", s.name+"/left"))
	require.NoError(s.t, err)
	require.Equal(s.t, want, string(left[0].Value))
}

func TestAJobCountsOnce(t *testing.T) {
	runScenes(t, map[string]func(scene){
		"replayed with the most headers": func(s scene) {
			headers := map[string]string{}
			for i := range 64 {
				headers[fmt.Sprint("h", i)] = "v"
			}
			batch := s.startBatch(headers)
			for _, scope := range []client.ReplayScope{client.ScopeQueue, client.ScopeGroup, client.ScopeQueue} {
				s.leaves("2", batch.Fail(s.t.Context(), s.take(), nil))
				s.replay(scope)
			}
			copied := s.take()
			require.Equal(s.t, headers, copied.Headers)
			s.leaves("2", batch.Finish(s.t.Context(), copied))
		},
		"first counted as a copy and then read again": func(s scene) {
			batch := s.startBatch(nil)
			ack := s.take().Ack()
			ack.Status = client.DeadLetter
			s.ack(ack)
			s.replay(client.ScopeQueue)
			s.leaves("2", batch.Finish(s.t.Context(), s.take()))

			back := client.SeekRequest{Queue: s.name, Group: s.group, To: new(time.Unix(1, 0))}
			s.must(s.client.Seek(s.t.Context(), back))
			s.leaves("2", batch.Finish(s.t.Context(), s.take()))
			s.leaves("2", batch.Finish(s.t.Context(), s.take()))
		},
		"headers passed on to another job": func(s scene) {
			batch := s.startBatch(nil)
			s.leaves("2", batch.Fail(s.t.Context(), s.take(), nil))
			s.replay(client.ScopeQueue)
			copied := s.take()
			s.ack(copied.Ack())

			child := client.Item{Queue: s.name, TransactionID: "b", Payload: []byte("1"), Headers: copied.Headers}
			s.must(s.client.Push(s.t.Context(), []client.Item{child}))
			s.leaves("1", batch.Fail(s.t.Context(), s.take(), nil))
			s.replay(client.ScopeQueue)
			require.Equal(s.t, "b", s.take().Headers["waggle-replay-of"])
		},
		"redelivered and cancelled and sent again": func(s scene) {
			batch := s.startBatch(nil)
			stale := s.take()
			ack := stale.Ack()
			ack.Status, ack.DelayMs = client.AckFailed, new(int64(0))
			s.ack(ack)
			running := s.take()
			require.Error(s.t, batch.Finish(s.t.Context(), stale))

			s.cancel(s.named("a"), client.JobCancelling)
			s.leaves("2", batch.Fail(s.t.Context(), running, nil))
			s.push("a")
			s.leaves("2", batch.Finish(s.t.Context(), s.take()))
		},
	})
}
