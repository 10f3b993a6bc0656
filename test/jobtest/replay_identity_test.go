package jobtest

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/domain/jobinfo"
)

func (s scene) take() worker.Message[int] {
	request := client.PopRequest{Queue: s.name, Group: s.group, Delivery: client.PerKey, Batch: 1, Wait: true}
	got, err := s.client.Pop(s.t.Context(), request)
	require.NoError(s.t, err)
	return worker.Message[int]{Message: got.Messages[0]}
}

func (s scene) replay(scope client.ReplayScope) {
	s.must(s.client.ReplayDeadLetters(s.t.Context(), client.ReplayManyRequest{Queue: s.name, Scope: scope}))
}

// failAndReplay dead-letters the next job, replays it, and returns the original ID that the job had.
func (s scene) failAndReplay(scope client.ReplayScope) string {
	job := s.take()
	ack := job.Ack()
	ack.Status = client.DeadLetter
	s.ack(ack)
	s.replay(scope)
	return jobinfo.OriginalID(job.TransactionID, job.Headers[jobinfo.ReplayOfHeader])
}

func (s scene) pushWithHeaders(id string, headers map[string]string) {
	item := client.Item{Queue: s.name, Partition: "p", TransactionID: id, Payload: []byte("1"), Headers: headers}
	s.must(s.client.Push(s.t.Context(), []client.Item{item}))
}

func TestAReplayedJobKeepsItsOriginalID(t *testing.T) {
	runScenes(t, map[string]func(scene){
		"with the most headers": func(s scene) {
			headers := map[string]string{}
			for i := range 64 {
				headers[fmt.Sprint("h", i)] = "v"
			}
			s.pushWithHeaders("a", headers)

			queue, group := client.ScopeQueue, client.ScopeGroup
			for _, scope := range []client.ReplayScope{queue, group, queue, queue} {
				require.Equal(s.t, "a", s.failAndReplay(scope))
			}
			require.Equal(s.t, headers, s.take().Headers)
		},
		"with the headers of another job": func(s scene) {
			s.pushWithHeaders("a", nil)
			s.failAndReplay(client.ScopeQueue)
			copied := s.take()
			s.ack(copied.Ack())

			s.pushWithHeaders("b", copied.Headers)
			require.Equal(s.t, "b", s.failAndReplay(client.ScopeQueue))
			require.Equal(s.t, "b", s.take().Headers[jobinfo.ReplayOfHeader])
		},
	})
}
