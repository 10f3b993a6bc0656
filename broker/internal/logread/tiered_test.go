package logread_test

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/fault"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/longtest"
	"waggle/internal/testkit/memstore"
	"waggle/internal/testkit/tiered"
)

// restart replaces the broker with one that has empty caches, a store and 4 MiB for fetches.
func (f *fixture) restart(store *memstore.Store) {
	f.Broker = featuretest.Open(f.t, f.tap.URL(), nil, func(c *broker.Config) {
		c.Objects = tiered.NewReader(f.t, store)
		c.FetchBytes = 4 << 20
	}).Env.Broker
}

// fetchAt reads partitions 0, 1, ... from the given offsets, without waiting.
func (f *fixture) fetchAt(offsets ...int64) ([]broker.Fetched, error) {
	request := broker.FetchRequest{Tenant: broker.DefaultTenant}
	for i, offset := range offsets {
		entry := broker.FetchEntry{Queue: "q", Partition: strconv.Itoa(i), Offset: offset, MaxBytes: 1 << 20}
		request.Entries = append(request.Entries, entry)
	}

	answers, release, err := f.Fetch(f.t.Context(), request)
	if err == nil {
		release()
	}
	return answers, err
}

func TestTieredSegmentsTakeOneStatementAndOneRequest(t *testing.T) {
	f, store := newFixture(t), memstore.New()
	for i := range 10 {
		f.push(i%2, 2, 300)
	}
	f.restart(store)
	want := f.fetch(0, 2, 1<<20)
	tiered.Move(t, f.database.URL, store, "q")
	require.Equal(t, want, f.fetch(0, 2, 1<<20))
	require.Zero(t, store.Requests("get"), "the segment cache comes first")

	f.restart(store)
	f.tap.Take()
	require.Equal(t, want[:1], f.fetch(0, 1, 1<<20))
	require.Equal(t, 1, f.tap.Count("read_logs"))
	require.Equal(t, want, f.fetch(0, 2, 1<<20))
	require.Equal(t, 1, store.Requests("get"))
}

func TestAnUnreadableBodyStopsOnlyItsPartition(t *testing.T) {
	f, store := newFixture(t), memstore.New()
	var objects []string
	for range 3 {
		f.push(0, 2, 300)
		objects = append(objects, tiered.Move(t, f.database.URL, store, "q"))
	}
	f.push(1, 1, 1)
	require.NoError(t, store.Delete(t.Context(), objects[1]))
	f.restart(store)

	before := f.fetch(0, 1, 1<<20)[0]
	require.Len(t, before.Records, 2)
	require.EqualValues(t, 2, before.Next)
	require.Empty(t, before.Problem)

	answers, err := f.fetchAt(2, 1)
	require.NoError(t, err)
	require.Equal(t, broker.StorageError, answers[0].Problem)
	require.Equal(t, fault.ObjectDamaged, answers[0].Cause.Reason)
	require.EqualValues(t, 2, answers[0].Next)
	require.Empty(t, answers[1].Problem)

	_, err = f.fetchAt(2)
	require.Error(t, err)
	require.Equal(t, fault.ObjectDamaged, broker.CauseOf(err).Reason)
}

func TestAHangingStoreDelaysNoOtherPartition(t *testing.T) {
	f, store := newFixture(t), memstore.New()
	f.push(0, 1, 300)
	tiered.Move(t, f.database.URL, store, "q")
	f.push(1, 1, 1)
	f.restart(store)

	released := make(chan struct{})
	store.SetHook(func(ctx context.Context, _, _ string) error {
		select {
		case <-released:
		case <-ctx.Done():
			t.Error("the other partition waited until the download timed out")
		}
		return ctx.Err()
	})

	answers := f.fetch(0, 2, 1<<20)
	require.Equal(t, broker.Fetched{High: 1}, answers[0])
	require.Len(t, answers[1].Records, 1)

	// Together, these ask for twice the fetch memory.
	const waiting = 8
	var cold sync.WaitGroup
	f.tap.Take()
	for range waiting {
		cold.Go(func() {
			if answers, err := f.fetchAt(0); assert.NoError(t, err) {
				assert.Len(t, answers[0].Records, 1)
			}
		})
	}
	require.Eventually(t, func() bool { return f.tap.Count("read_logs") >= waiting }, time.Minute, time.Millisecond)
	require.Len(t, f.fetch(1, 1, 1<<20)[0].Records, 1)

	close(released)
	cold.Wait()
}

func TestAStoreThatKeepsHangingIsReported(t *testing.T) {
	longtest.Require(t)
	f, store := newFixture(t), memstore.New()
	f.push(0, 1, 300)
	tiered.Move(t, f.database.URL, store, "q")
	f.restart(store)
	store.Hang()

	answers := f.fetch(0, 2, 1<<20)
	require.Equal(t, fault.ObjectStoreUnavailable, answers[0].Cause.Reason)
	require.Empty(t, answers[1].Problem)
	require.Less(t, f.tap.Count("read_logs"), 40)
}
