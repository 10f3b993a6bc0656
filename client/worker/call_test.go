package worker_test

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
)

// cancel marks the leased job at an offset.
func (b *jobStub) cancel(queue string, offset int64) {
	b.mu.Lock()
	defer b.mu.Unlock()

	at := slices.IndexFunc(b.open[queue], func(job *stubJob) bool { return job.Offset == offset })
	require.NotEmpty(b.t, b.open[queue][at].LeaseID)
	b.open[queue][at].cancelled = true
}

func (b *jobStub) ExtendJobs(
	ctx context.Context, lease string, d time.Duration, progress []client.JobProgress,
) (renewal client.Renewal, err error) {
	if len(progress) > 0 {
		if b.failProgress != nil {
			if err := b.failProgress(); err != nil {
				return renewal, err
			}
		}
		b.progress.add(progress)
	}
	renewal.Extension, err = b.Extend(ctx, lease, d)

	b.mu.Lock()
	defer b.mu.Unlock()
	for queue, jobs := range b.open {
		for _, job := range jobs {
			if job.cancelled && job.LeaseID == lease {
				renewal.Cancelled = append(renewal.Cancelled, client.JobPlace{PartitionID: queue, Offset: job.Offset})
			}
		}
	}
	return renewal, err
}

func TestACancelledHandlerKeepsItsLeaseUntilItReturns(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", "a", "b")
		config := b.config("q", worker.PerKey, 2)
		config.HandlerTimeout = time.Hour
		var causes journal[error]
		b.start(config, worker.Handle(func(ctx context.Context, _ message) error {
			time.Sleep(time.Minute)
			causes.add(context.Cause(ctx))
			return ctx.Err()
		}))

		time.Sleep(time.Second)
		b.cancel("q", 0)
		time.Sleep(50 * time.Second)
		b.requireCounts("q", 2, 2)

		time.Sleep(10 * time.Second)
		b.requireCounts("q", 0, 0)
		require.ElementsMatch(t, []error{worker.ErrJobCancelled, nil}, causes.all())
		require.Empty(t, b.log.String())
	})
}

func TestACancelledJobThatWaitsInTheWorkerNeverStarts(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", "k", "k", "k")
		var started journal[int]
		b.start(b.config("q", worker.PerKey, 1), oneByOne(func(_ context.Context, m message) error {
			started.add(m.Value)
			time.Sleep(10 * time.Second)
			return nil
		}))

		time.Sleep(time.Second)
		b.cancel("q", 1)
		time.Sleep(time.Minute)
		b.requireCounts("q", 0, 0)
		require.Equal(t, []int{0, 2}, started.all())
		require.True(t, b.applied(client.Retry)[0].Sequential, "it was no attempt")
	})
}

// oneByOne leases all messages of a key together, and then handles each alone.
func oneByOne(handle func(context.Context, message) error) worker.Handler {
	return worker.HandleBatch(func(ctx context.Context, batch []message) error {
		if len(batch) > 1 {
			return errFailed
		}
		return handle(ctx, batch[0])
	})
}

func TestOnlyTheLatestProgressIsSentTwiceASecond(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", "k")
		b.start(b.config("q", worker.PerKey, 1), worker.Handle(func(_ context.Context, m message) error {
			for step := range 40 {
				assert.NoError(t, m.Progress(step))
				time.Sleep(30 * time.Millisecond)
			}
			time.Sleep(time.Minute)
			return nil
		}))
		time.Sleep(2 * time.Minute)

		var sent []string
		for _, renewal := range b.progress.all() {
			sent = append(sent, string(renewal[0].Value))
		}
		require.Equal(t, []string{"0", "16", "33", "39"}, sent)
	})
}

func TestRenewalsWithProgressAreBounded(t *testing.T) {
	for name, test := range map[string]struct{ jobs, bytes, most int }{
		"entries": {2100, 2, 1000}, "bytes": {200, 4096, 64},
	} {
		t.Run(name, func(t *testing.T) {
			withJobStub(t, func(t *testing.T, b *jobStub) {
				b.push("q", keyless(test.jobs)...)
				config := b.config("q", worker.PerMessage, 1)
				config.Batch = test.jobs
				b.start(config, worker.HandleBatch(func(_ context.Context, batch []message) error {
					for _, m := range batch {
						assert.NoError(t, m.Progress(strings.Repeat("x", test.bytes-2)))
					}
					time.Sleep(5 * time.Second)
					return nil
				}))
				time.Sleep(6 * time.Second)

				require.Len(t, slices.Concat(b.progress.all()...), test.jobs)
				for _, renewal := range b.progress.all() {
					require.LessOrEqual(t, len(renewal), test.most)
				}
			})
		})
	}
}

func TestRefusedProgressDoesNotCostTheLease(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.failProgress = func() error { return client.ErrTooLarge }
		b.push("q", "k")
		b.start(b.config("q", worker.PerKey, 1), worker.Handle(reportAndWork))
		time.Sleep(61 * time.Second)
		require.Len(t, b.applied(client.Completed), 1)
	})
}

func TestProgressOutlastsAFailedRenewal(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.failProgress = func() error {
			b.failProgress = nil
			return client.ErrUnavailable
		}
		b.push("q", "k")
		b.start(b.config("q", worker.PerKey, 1), worker.Handle(reportAndWork))
		time.Sleep(61 * time.Second)
		require.Len(t, b.progress.all(), 1)
	})
}

func reportAndWork(ctx context.Context, m message) error {
	if err := m.Progress(1); err != nil {
		return err
	}
	time.Sleep(time.Minute)
	return ctx.Err()
}

func TestResultsCountTowardsTheSizeOfAnAckRequest(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", keyless(20)...)
		handler := worker.HandleBatch(func(_ context.Context, batch []message) error {
			for _, m := range batch {
				assert.NoError(t, m.SetResult(strings.Repeat("x", 64<<10-2)))
			}
			return nil
		})
		b.start(b.config("q", worker.PerMessage, 1), handler)
		time.Sleep(time.Second)

		b.requireCounts("q", 0, 0)
		require.Equal(t, 5, b.ackRequests)
	})
}

func TestValuesThatABrokerWouldRefuseFailInTheHandler(t *testing.T) {
	t.Parallel()
	var m message
	require.NoError(t, m.SetResult(1))
	require.ErrorIs(t, m.SetResult(strings.Repeat("x", 4<<20-1)), client.ErrTooLarge)
	require.ErrorIs(t, m.Progress(strings.Repeat("x", 4<<10-1)), client.ErrTooLarge)
	require.ErrorIs(t, m.SetResult(make(chan int)), client.ErrInvalid)

	deep := strings.Repeat("[", 501) + strings.Repeat("]", 501)
	require.ErrorIs(t, m.SetResult(json.RawMessage(deep)), client.ErrInvalid)
}
