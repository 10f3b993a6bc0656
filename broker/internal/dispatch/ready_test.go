package dispatch

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/pg"
)

// addSet makes a ready set of a group that is registered, as old as given. A negative age keeps it young.
func (d *Dispatcher) addSet(age time.Duration) *ReadySet {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.add(&catalog.Queue{QueueKey: catalog.QueueKey{Tenant: contract.DefaultTenant, Name: "q"}, ID: 1},
		contract.QueueMode, pg.Group{ID: 1, Registered: true})
	s.made = time.Now().Add(-age)
	return s
}

func TestAnAnnouncedInterestIsLookedAfterAtOnce(t *testing.T) {
	t.Parallel()
	b := idleDispatcher(t)
	b.InterestAnnounced()
	require.Nil(t, b.pending, "nobody waits")
	b.addSet(time.Hour)
	b.InterestAnnounced()
	require.Nil(t, b.pending, "nobody waits at an old set")
	b.waiting = 1
	b.InterestAnnounced()
	require.NotNil(t, b.pending)

	b = idleDispatcher(t)
	b.addSet(-time.Hour)
	b.InterestAnnounced()
	require.NotNil(t, b.pending, "somebody is about to wait")
}

// What a reading that began before the announcement says of leases may be older than their release.
func TestLeasesReadBeforeAnAnnouncementAreDoubted(t *testing.T) {
	t.Parallel()
	for _, announced := range []bool{false, true} {
		b := idleDispatcher(t)
		s := b.addSet(-time.Hour)
		if announced {
			b.InterestAnnounced()
		}
		done, _ := b.built(s, []pg.Readiness{{Partition: 1, Name: "p", LeaseRemaining: time.Hour}}, true)
		require.True(t, done)
		state := leased
		if announced {
			state = suspect
		}
		require.Equal(t, state, s.entries[1].state)
	}
}

func TestACallThatNeedsAllOfAQueueEndsTheRests(t *testing.T) {
	t.Parallel()
	b := idleDispatcher(t)

	s := b.addSet(0)
	s.entry(&catalog.Partition{ID: 1}).become(leased)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := b.conclude(ctx, callFor(contract.PopRequest{Batch: 200, Partitions: 1}), []*ReadySet{s})
	require.ErrorIs(t, err, context.Canceled)

	var rested atomic.Bool
	go func() {
		b.rest(s, time.Hour)
		rested.Store(true)
	}()
	require.Eventually(t, rested.Load, time.Minute, time.Millisecond)
}

func TestSetsForgetWhatLongStoodStill(t *testing.T) {
	t.Parallel()
	s := newReadySet(&catalog.Queue{}, "g", pg.Group{}, DefaultTiming())
	now := time.Now()
	for id, tried := range map[int64]time.Time{
		1: now, 2: now.Add(-2 * s.timing.PruneAge), 3: now.Add(-2 * s.timing.PruneAge),
	} {
		s.entry(&catalog.Partition{ID: id}).tried = tried
	}
	s.entries[3].become(leased)
	s.prune(now)
	require.Len(t, s.entries, 3, "not so soon")
	s.prune(now.Add(s.timing.PruneInterval))
	require.Len(t, s.entries, 2)
	require.NotContains(t, s.entries, int64(2))
}

// What looks find of a queue whose partitions are still being read is a part of it, and not what its first pop is
// given.
func TestTheFirstPopOfAGroupWaitsForAPage(t *testing.T) {
	t.Parallel()
	b := idleDispatcher(t)
	s := b.addSet(-time.Hour) // the wait for the page does not run out
	s.entry(&catalog.Partition{ID: 1, QueueID: s.queue.ID, Name: "p"}).mark(0)
	b.park(callFor(contract.PopRequest{Batch: 200, Partitions: 1}), []*ReadySet{s})
	require.Empty(t, b.dispatch(s))
	s.paged = true
	require.Len(t, b.dispatch(s), 1)
}

// What a pop waits for in one partition says nothing of the group's beginning in another.
func TestAGroupWaitsForThePartitionThatItNames(t *testing.T) {
	t.Parallel()
	b := idleDispatcher(t)
	q := &catalog.Queue{
		ID: 1, QueueKey: catalog.QueueKey{Tenant: contract.DefaultTenant, Name: "q"}, CreatedAt: time.Now(),
	}
	req := Request{PopRequest: contract.PopRequest{Tenant: contract.DefaultTenant, Queue: "q"}}
	req.Group, req.Pinned, req.Partition = "g", true, "p"
	b.Expect(&req, NewCall(req, time.Now(), nil))
	for partition, expected := range map[string]bool{"p": true, "other": false, "": true} {
		require.Equal(t, expected, b.Expected(q, "g", partition), partition)
	}
}

func TestAppendsAndWakesReachWaitingFetchesWithoutAPoll(t *testing.T) {
	t.Parallel()
	b := idleDispatcher(t)
	key := catalog.QueueKey{Tenant: contract.DefaultTenant, Name: "q"}
	subscription := b.logs.Subscribe([]pg.LogName{{Tenant: key.Tenant, Queue: key.Name, Partition: "0"}})

	b.Appended(&catalog.Queue{QueueKey: key}, &catalog.Partition{Name: "0"}, 0, 0, nil)
	require.Len(t, subscription.Changed(), 1)
	subscription.Observe()

	b.HandleWake(&key.Tenant, key.Name, "0")
	require.Len(t, subscription.Changed(), 1)

	var interests []catalog.QueueKey
	b.EachInterest(func(tenant uuid.UUID, name string) {
		interests = append(interests, catalog.QueueKey{Tenant: tenant, Name: name})
	})
	require.Equal(t, []catalog.QueueKey{key}, interests)
}
