package collect

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const uploadTime = 100 * time.Millisecond

type batch struct {
	size int
	done chan struct{}
}

// rig has a collector on virtual time. Uploads take longer the larger they are.
type rig struct {
	*Collector[*batch]
	isDown bool

	results            sync.Mutex
	uploads, committed []int
}

func run(t *testing.T, test func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{}
		r.Collector = New(Config[*batch]{
			MaxBytes: 16 << 20, Ready: func() bool { return !r.isDown }, Upload: r.upload, Commit: r.commit,
		})
		defer r.Stop()
		test(t, r)
	})
}

func (r *rig) upload(ctx context.Context, batches []*batch) {
	size := 0
	for _, b := range batches {
		size += b.size
	}
	select {
	case <-time.After(uploadTime + time.Duration(size>>20)*10*time.Millisecond):
	case <-ctx.Done():
		return
	}
	r.results.Lock()
	defer r.results.Unlock()
	r.uploads = append(r.uploads, size)
}

func (r *rig) commit(batches []*batch) {
	for _, b := range batches {
		r.results.Lock()
		r.committed = append(r.committed, b.size)
		r.results.Unlock()
		r.Stream(Key{}).Done(b.size)
		close(b.done)
	}
}

func (r *rig) send(size int) <-chan struct{} {
	b := &batch{size: size, done: make(chan struct{})}
	if !r.Stream(Key{}).Add(b, size, size) {
		r.commit([]*batch{b})
	}
	return b.done
}

// produce runs producers that wait for each response, and returns how long they took.
func (r *rig) produce(producers, batches, size int) time.Duration {
	began := time.Now()
	var all sync.WaitGroup
	for range producers {
		all.Go(func() {
			for range batches {
				<-r.send(size)
				<-time.After(time.Millisecond)
			}
		})
	}
	all.Wait()
	return time.Since(began)
}

func TestAQuietQueueUploadsOnlyLargeRequests(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		require.Equal(t, time.Second, r.produce(1, 1000, 900))
		<-time.After(2 * time.Minute)
		r.EvictIdle()
		require.Empty(t, r.streams)

		require.Equal(t, time.Millisecond, r.produce(1, 1, largeRequest-1))
		require.Equal(t, time.Millisecond+shortSilence+uploadTime, r.produce(1, 1, largeRequest))
		require.Equal(t, []int{largeRequest}, r.uploads)
	})
}

func TestWaitingProducersShareObjectsWithoutWaitingForTheTimeLimit(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		require.Less(t, r.produce(16, 20, 100<<10), 20*(uploadTime+20*time.Millisecond))
		require.InDelta(t, 20, len(r.uploads), 1)
	})
}

func TestObjectsAreLimitedInTimeAndSize(t *testing.T) {
	for size, want := range map[int]int{2 << 10: 250 * (2 << 10), 32 << 10: maxObject} {
		run(t, func(t *testing.T, r *rig) {
			for range 2000 {
				r.send(size)
				<-time.After(time.Millisecond)
			}
			<-r.send(size)
			require.InDelta(t, want, r.uploads[2], 2<<10)
		})
	}
}

func TestProducersThatCannotFillAnObjectKeepTheirRate(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		require.Less(t, r.produce(4, 5000, 1000), 5200*time.Millisecond)
		require.Empty(t, r.uploads)
	})
}

func TestBatchesAreCommittedInOrderOfArrival(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.send(maxObject)
		<-r.send(maxObject / 2)
		require.Equal(t, []int{maxObject / 2, maxObject}, r.uploads)

		<-time.After(time.Minute)
		r.send(largeRequest)
		<-time.After(uploadTime / 2)
		<-r.send(1)
		require.Equal(t, []int{maxObject, maxObject / 2, largeRequest, 1}, r.committed)
	})
}

func TestNothingIsHeldBeyondTheLimitOrAfterStop(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.isDown = true
		r.send(maxObject)
		require.Len(t, r.committed, 1)

		r.isDown = false
		for range 5 {
			r.send(maxObject)
		}
		require.Len(t, r.committed, 2)

		r.Stop()
		r.send(maxObject)
		require.Len(t, r.committed, 7)
		require.Empty(t, r.uploads)
		require.Zero(t, r.held)
	})
}
