package worker_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/testkit"
)

// These are cases of TestJobControl. Package clienttest has the one with killed workers.

func (f *fixture) followUpQueue() string { return f.Name() + ".done" }

// startBatch also checks that a second start is reported.
func (f *fixture) startBatch(total int, timeout time.Duration, jobs ...client.Item) *worker.Batch {
	batch := worker.NewBatch(f.client, f.Name(), f.followUpQueue())
	for _, first := range []bool{true, false} {
		started, err := batch.Start(f.Context(), total, timeout, jobs...)
		require.NoError(f, err)
		require.Equal(f, first, started)
	}
	return batch
}

func (f *fixture) batchKey(suffix string) client.KVResult {
	results, err := f.client.KV(f.Context(), client.KVGet("batch", f.Name()+suffix))
	require.NoError(f, err)
	return results[0]
}

func (f *fixture) batchTimer() *client.Timer {
	timer, err := f.client.Timer(f.Context(), f.followUpQueue(), "batch:"+f.Name())
	require.NoError(f, err)
	return timer
}

func (f *fixture) expectOneFollowUp(timedOut bool) {
	messages := testkit.ReceiveMessages(f, f.client, f.followUpQueue(), 1)
	require.Len(f, messages, 1)
	require.JSONEq(f, fmt.Sprintf(`{"batch":%q,"timedOut":%t}`, f.Name(), timedOut), string(messages[0].Data))
	require.Nil(f, f.batchTimer())
}

func aBatchCountsConcurrentJobs(f *fixture) {
	jobs := make([]client.Item, 12)
	for i := range jobs {
		jobs[i] = client.Item{Queue: f.Name(), TransactionID: fmt.Sprint(i), Payload: []byte("1")}
	}
	batch := f.startBatch(len(jobs), 30*24*time.Hour, jobs...)

	log := f.captureLog()
	f.start(f.Context(), worker.Handle(func(ctx context.Context, m message) error { return batch.Finish(ctx, m) }))
	f.expectOneFollowUp(false)

	require.Equal(f, "0", string(f.batchKey("/left").Value))
	require.True(f, f.batchKey("/job/0").ExpiresAt.After(f.batchKey("/left").ExpiresAt))
	require.Empty(f, log.String())
}

// The dead letter also ends the lease on the next job of its key, which must run only once.
func aReplayedJobIsCountedOnce(f *fixture) {
	batch := f.startBatch(3, 0)
	bad, next := f.submit(0), f.submit(1)
	log := f.captureLog()
	var started journal[int]
	f.start(f.Context(), oneByOne(func(ctx context.Context, m message) error {
		started.add(m.Value)
		if len(started.all()) == 1 {
			return batch.Fail(ctx, m, errFailed)
		}
		return errors.Join(m.SetResult(m.Value), batch.Finish(ctx, m))
	}))
	require.Equal(f, "failed", f.await(bad, client.JobDeadLettered).Attempts[0].Error)
	require.Equal(f, "1", string(f.await(next, client.JobCompleted).Result))

	replay := client.ReplayManyRequest{Queue: f.Name(), Scope: client.ScopeGroup}
	_, err := f.client.ReplayDeadLetters(f.Context(), replay)
	require.NoError(f, err)
	f.await(bad, client.JobCompleted)
	require.Equal(f, "1", string(f.batchKey("/left").Value))

	f.submit(2)
	f.expectOneFollowUp(false)
	failed, err := batch.Failed(f.Context())
	require.NoError(f, err)
	require.Equal(f, 1, failed)
	require.Equal(f, []int{0, 1, 0, 2}, started.all())
	require.Empty(f, log.String())
}

func aLostJobLeavesTheBatchToItsTimer(f *fixture) {
	batch := f.startBatch(1, time.Hour)
	f.start(f.Context(), worker.Handle(func(ctx context.Context, m message) error {
		if m.Value == 0 {
			return errFailed
		}
		return batch.Finish(ctx, m)
	}))
	f.await(f.submit(0), client.JobDeadLettered)

	timer := f.batchTimer()
	require.Greater(f, timer.DeliverAt.Sub(f.batchKey("/left").ExpiresAt), 10*time.Second)

	// This stands for the hour: the counter expires, and the timer is due.
	timer.DeliverAt = time.Now()
	_, err := f.client.Transact(f.Context(), client.Transaction{
		KV: []client.KVOp{client.KVDelete("batch", f.Name()+"/left")}, Timers: []client.TimerOp{timer.Reschedule()},
	})
	require.NoError(f, err)

	f.await(f.submit(1), client.JobCompleted)
	f.expectOneFollowUp(true)
	require.False(f, f.batchKey("/left").Found)
}

func anEmptyBatchEndsAtOnce(f *fixture) {
	batch := f.startBatch(0, 0)
	f.expectOneFollowUp(false)

	_, err := batch.Start(f.Context(), -1, 0)
	require.ErrorIs(f, err, client.ErrInvalid)
	require.ErrorContains(f, batch.Finish(f.Context(), message{}), "PerKey or PerMessage")
}
