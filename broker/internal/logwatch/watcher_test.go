package logwatch

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	logstore "waggle/broker/internal/logread/store"
	"waggle/pg"
)

var orders = pg.LogName{Tenant: uuid.UUID{1}, Queue: "orders", Partition: "0"}

func signalled(s *Subscription) bool {
	select {
	case <-s.Changed():
		return true
	default:
		return false
	}
}

func pageAt(high int64) []logstore.LogPage {
	return []logstore.LogPage{{LogState: pg.LogState{Queue: 1, High: high}}}
}

func TestAHintReachesOnlyItsSubscribers(t *testing.T) {
	t.Parallel()
	other := uuid.UUID{2}
	for _, c := range []struct {
		tenant           *uuid.UUID
		queue, partition string
		want             bool
	}{
		{&orders.Tenant, "orders", "0", true},
		{&orders.Tenant, "orders", "", true},
		{nil, "orders", "0", true},
		{nil, "orders", "1", false},
		{&orders.Tenant, "orders", "1", false},
		{&other, "orders", "", false},
		{nil, "invoices", "", false},
	} {
		w := New()
		s := w.Subscribe([]pg.LogName{orders})
		s.Record(pageAt(1), time.Now().Add(-time.Second))

		w.Hint(c.tenant, c.queue, c.partition)
		require.Equal(t, c.want, signalled(s), c)
		require.Equal(t, c.want, !s.Observe()[0].Current, c)
	}
}

func TestALateResultDoesNotReplaceANewerOne(t *testing.T) {
	t.Parallel()
	w := New()
	slow, fast := w.Subscribe([]pg.LogName{orders}), w.Subscribe([]pg.LogName{orders})
	began := time.Now().Add(-time.Minute)

	fast.Record(pageAt(7), began.Add(time.Second))
	require.False(t, signalled(fast))
	require.True(t, signalled(slow))

	slow.Record(pageAt(5), began)
	require.True(t, signalled(slow), "it must read again")
	require.EqualValues(t, 7, slow.Observe()[0].High)

	slow.Record(pageAt(9), began)
	require.False(t, fast.Observe()[0].Current, "the earlier statement had the later snapshot")
}

func TestSubscribersShareOnePoll(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var polled, high atomic.Int64
		var down atomic.Bool
		w := New()
		go w.Run(t.Context(), time.Second, func(_ context.Context, names []pg.LogName) ([]pg.LogState, error) {
			polled.Add(int64(len(names)))
			if down.Load() {
				return nil, errors.New("down")
			}
			return []pg.LogState{{High: high.Load()}}, nil
		})

		subscriptions := make([]*Subscription, 100)
		for i := range subscriptions {
			subscriptions[i] = w.Subscribe([]pg.LogName{orders})
		}
		requireAfterPoll := func(want bool) {
			time.Sleep(time.Second)
			synctest.Wait()
			for _, s := range subscriptions {
				require.Equal(t, want, signalled(s))
			}
		}

		requireAfterPoll(false)
		high.Store(1)
		requireAfterPoll(true)
		requireAfterPoll(false)
		down.Store(true)
		requireAfterPoll(true)
		require.Len(t, w.Queues(), 1)

		for _, s := range subscriptions {
			s.Close()
		}
		time.Sleep(2 * keepIdle)
		require.EqualValues(t, 4, polled.Load())
		require.Empty(t, w.Queues())
	})
}

func TestARunningPollDoesNotCountForALaterSubscription(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := New()
		go w.Run(t.Context(), time.Hour, func(context.Context, []pg.LogName) ([]pg.LogState, error) {
			time.Sleep(time.Second)
			return []pg.LogState{{}}, nil
		})
		first := w.Subscribe([]pg.LogName{orders}).Polled()
		time.Sleep(time.Millisecond)

		arrived := time.Now()
		later := w.Subscribe([]pg.LogName{orders})
		<-first
		<-later.Polled()
		require.True(t, later.Observe()[0].ReadAt.After(arrived))
		require.Less(t, time.Since(arrived), time.Minute, "Polled starts the poll")
	})
}
