package worker_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
	"waggle/engine"
	"waggle/internal/testkit"
	"waggle/node"
	"waggle/pg/pgtest"
)

// TestJobControl runs every case over HTTP and embedded.
func TestJobControl(t *testing.T) {
	t.Parallel()
	b, err := engine.Open(t.Context(), engine.Config{
		DatabaseURL: pgtest.New(t, pgtest.Finalized()).URL, Listen: "127.0.0.1:0",
		Logger: slog.New(slog.DiscardHandler), Configure: func(c *node.Config) { c.SpoolDir = t.TempDir() },
	})
	require.NoError(t, err)
	defer func() { assert.NoError(t, b.Close(t.Context())) }()

	cases := map[string]func(*fixture){
		"handles": concurrentSubmitsGetTheirOwnResults,
		"largest": theLargestValuesArrive,
		"invalid": invalidReportsAreRefused,
		"failed":  theLastFailureKeepsItsResult,
		"cancel":  aCancelledJobLeavesItsBatchHandler,
		"dropped": droppedResultsAreLoggedOnce,
	}
	clients := map[string]*client.Client{"http": testkit.NewClient(t, b.URL()), "embedded": b.Client()}

	var running sync.WaitGroup // the cases mostly wait, so they ignore -parallel
	for transport, c := range clients {
		for name, test := range cases {
			running.Go(func() { t.Run(transport+"/"+name, func(t *testing.T) { test(newJobFixture(t, c)) }) })
		}
	}
	running.Wait()

	// This case makes the broker spool all pushes.
	for transport, c := range clients {
		t.Run(transport+"/spooled", func(t *testing.T) { spooledJobsHaveHandles(newJobFixture(t, c)) })
	}
}

func newJobFixture(t *testing.T, c *client.Client) *fixture {
	f := newFixture(t, c)
	f.config.Delivery = worker.PerKey
	f.setHistory(3600)
	return f
}

func (f *fixture) setHistory(seconds int) {
	_, err := f.client.ConfigureGroup(f.Context(), client.ConfigureGroupRequest{
		Queue: f.Name(), Group: "g", Mode: "all", Delivery: client.PerKey, HistorySeconds: &seconds,
	})
	require.NoError(f, err)
}

func (f *fixture) captureLog() *testkit.Log {
	log := testkit.NewLog()
	f.config.Logger = slog.New(slog.NewTextHandler(log, nil))
	return log
}

// submit returns a handle that has been restored from its string.
func (f *fixture) submit(value int, options ...client.SendOption) *client.JobHandle {
	job, err := f.stream.Submit(f.Context(), "g", value, options...)
	require.NoError(f, err)
	job, err = f.client.Job(job.String())
	require.NoError(f, err)
	return job
}

func (f *fixture) await(job *client.JobHandle, state client.JobState) *client.JobStatus {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
	defer cancel()

	status, err := job.Wait(ctx)
	require.NoError(f, err)
	require.Equal(f, state, status.State)
	return status
}

func echo(_ context.Context, m message) error { return m.SetResult(m.Value) }

func concurrentSubmitsGetTheirOwnResults(f *fixture) {
	jobs := make([]*client.JobHandle, 12)
	var submitting sync.WaitGroup
	for i := range jobs {
		key, delay := []string{"", "a", "b"}[i%3], time.Duration(i%2)*time.Millisecond
		submitting.Go(func() { jobs[i] = f.submit(i, client.WithKey(key), client.WithDelay(delay)) })
	}
	submitting.Wait()

	f.start(f.Context(), worker.Handle(echo))
	for i, job := range jobs {
		require.Equal(f, fmt.Sprint(i), string(f.await(job, client.JobCompleted).Result))
	}
}

func spooledJobsHaveHandles(f *fixture) {
	require.NoError(f, f.client.Admin().SetPushMaintenance(f.Context(), true))
	kept, cancelled := f.submit(1, client.WithKey("")), f.submit(2)
	require.Empty(f, kept.Ref().ID)
	require.NoError(f, f.client.Admin().SetPushMaintenance(f.Context(), false))

	_, err := cancelled.Cancel(f.Context())
	require.NoError(f, err)
	f.start(f.Context(), worker.Handle(echo))
	require.Equal(f, "1", string(f.await(kept, client.JobCompleted).Result))
	require.Empty(f, f.await(cancelled, client.JobCancelled).Attempts)
}

// Escaped for HTML, these values would be six times as large.
func theLargestValuesArrive(f *fixture) {
	progress, result := strings.Repeat("<", 4<<10-2), strings.Repeat("<", 64<<10-2)
	ctx, cancel := context.WithTimeout(f.Context(), 20*time.Second)
	defer cancel()
	unseen, see := context.WithCancel(ctx)
	defer see()

	plain, transacted := f.submit(0), f.submit(1)
	f.start(ctx, worker.Handle(func(ctx context.Context, m message) error {
		err := errors.Join(m.Progress(progress), m.SetResult(result))
		<-unseen.Done()
		if m.Value == 1 {
			_, err = f.client.Transact(ctx, client.Transaction{Group: m.Group, Ack: []client.Ack{m.Ack()}})
		}
		return err
	}))

	status, err := plain.WaitWithProgress(ctx, func(json.RawMessage) { see() })
	require.NoError(f, err)
	require.JSONEq(f, `"`+progress+`"`, string(status.Progress))
	require.JSONEq(f, `"`+result+`"`, string(status.Result))
	require.Equal(f, status.Result, f.await(transacted, client.JobCompleted).Result)
}

func invalidReportsAreRefused(f *fixture) {
	id := uuid.NewString()
	for _, result := range []string{"{", strings.Repeat("1", 4<<20+1)} {
		ack := client.Ack{TransactionID: "t", PartitionID: id, Result: new(json.RawMessage(result))}
		_, err := f.client.Ack(f.Context(), "g", ack)
		require.ErrorIs(f, err, client.ErrInvalid)
	}

	place := client.JobPlace{PartitionID: id}
	for _, progress := range [][]client.JobProgress{
		{{JobPlace: place, Value: []byte("{")}},
		{{JobPlace: place, Value: []byte(strings.Repeat("1", 4<<10+1))}},
		{{Value: []byte("1")}},
		slices.Repeat([]client.JobProgress{{JobPlace: place}}, 1001),
	} {
		_, err := f.client.ExtendJobs(f.Context(), id, time.Second, progress)
		require.ErrorIs(f, err, client.ErrInvalid)
	}
}

func theLastFailureKeepsItsResult(f *fixture) {
	log := f.captureLog()
	f.start(f.Context(), worker.Handle(func(_ context.Context, m message) error {
		return errors.Join(m.SetResult(m.DeliveryAttempt), errFailed)
	}))

	status := f.await(f.submit(0), client.JobDeadLettered)
	require.Equal(f, fmt.Sprint(len(status.Attempts)), string(status.Result))
	require.NotContains(f, log.String(), "dropped")
}

func aCancelledJobLeavesItsBatchHandler(f *fixture) {
	log := f.captureLog()
	var jobs []*client.JobHandle
	for i, key := range []string{"a", "a", "b"} {
		jobs = append(jobs, f.submit(i, client.WithKey(key), client.WithPartition("p")))
	}

	f.start(f.Context(), worker.HandleBatch(func(ctx context.Context, batch []message) error {
		if len(batch) < len(jobs) {
			return nil
		}
		_, err := jobs[0].Cancel(ctx)
		assert.NoError(f, errors.Join(err, batch[2].SetResult("stale"), batch[0].Progress("renews now")))
		<-ctx.Done()
		assert.Equal(f, worker.ErrJobCancelled, context.Cause(ctx))
		return ctx.Err()
	}))

	require.Len(f, f.await(jobs[0], client.JobCancelled).Attempts, 1)
	for _, job := range jobs[1:] {
		status := f.await(job, client.JobCompleted)
		require.Len(f, status.Attempts, 1)
		require.Equal(f, "null", string(status.Result))
	}
	require.Empty(f, log.String())
}

func droppedResultsAreLoggedOnce(f *fixture) {
	f.setHistory(0)
	log := f.captureLog()
	f.start(f.Context(), worker.Handle(echo))
	for i := range 3 {
		f.await(f.submit(i), client.JobSettled)
	}
	require.Equal(f, 1, strings.Count(log.String(), "HistorySeconds"))

	for _, delivery := range []client.DeliveryMode{worker.PerKey, worker.PerPartition} {
		other := *f
		other.config.Group, other.config.Delivery = string(delivery), delivery
		log := other.captureLog()
		other.start(f.Context(), worker.Handle(func(_ context.Context, m message) error {
			err := m.Progress(1)
			<-f.Context().Done()
			return err
		}))
		log.Await(f, "HistorySeconds")
	}
}
