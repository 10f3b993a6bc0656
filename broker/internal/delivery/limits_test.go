package delivery

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/delivery/store"
)

func countByPartition(messages []Delivered) map[int64]int {
	counts := map[int64]int{}
	for _, m := range messages {
		counts[m.Partition]++
	}
	return counts
}

// failAll fails every message that the group will deliver, for an hour.
func (s *sim) failAll(batch int) {
	s.policy.Backoff = func(int) time.Duration { return time.Hour }
	for lease, messages := s.claim(batch); len(messages) > 0; lease, messages = s.claim(batch) {
		s.ack(lease, Failed, messages...)
	}
}

func TestWaitingJobsLeaveRoomForOtherPartitions(t *testing.T) {
	t.Parallel()
	for name, key := range map[string]string{"retries": "", "one failing key": "failing"} {
		s := newSim(t, true, 1)
		s.jobs.MaxOpen = 1500
		for partition := range int64(5) {
			s.push(partition+1, slices.Repeat([]string{key}, 1600)...)
			s.failAll(10)
		}

		s.push(9, "a", "a", "b", "b", "c")
		_, healthy := s.claim(10)
		require.Equal(t, []int64{0, 2, 4}, offsetsOf(healthy), name)
	}
}

func TestAPartitionWithoutOpenMessagesIsReadAtTheLimit(t *testing.T) {
	t.Parallel()
	s := newSim(t, false, 1)
	s.jobs.MaxOpen = 60
	s.push(1, make([]string, 100)...)
	s.failAll(100)
	require.Equal(t, 60, s.cursors[1].Open)

	s.push(2, "", "")
	for offset := range int64(2) {
		lease, messages := s.claim(10)
		require.Equal(t, []int64{offset}, offsetsOf(messages))
		s.ack(lease, Completed, messages...)
	}
}

func TestOneKeysBacklogDoesNotTakeEveryDelivery(t *testing.T) {
	t.Parallel()
	s := newSim(t, true, 1)
	s.rate.RatePerSecond = 2
	s.push(1, slices.Repeat([]string{"busy"}, 2000)...)

	var order []int64
	for i := range 8 {
		if i == 2 {
			s.push(2, "a", "b", "c")
		}
		lease, messages := s.claim(10)
		s.ack(lease, Completed, messages...)
		order = append(order, messages[0].Partition)
		if i > 0 {
			s.now = s.now.Add(500 * time.Millisecond)
		}
	}
	require.Equal(t, []int64{1, 1, 2, 1, 2, 1, 2, 1}, order)
}

func TestAKeyThatFillsEveryClaimLeavesTurnsNearTheLimit(t *testing.T) {
	t.Parallel()
	s := newSim(t, true, 1)
	s.push(1, slices.Repeat([]string{"busy"}, 500)...)

	var order []int64
	for i := range 3 {
		if i == 1 {
			s.jobs.MaxOpen = 100
			s.push(2, "other")
		}
		claim := s.newClaim(0, 1)
		claim.FillsKeys = true
		lease, messages := s.claimOn(0, claim)
		s.ack(lease, Completed, messages...)
		order = append(order, messages[0].Partition)
	}
	require.Contains(t, order, int64(2))
}

func TestAFairClaimIsSplitOverOpenAndUnreadWork(t *testing.T) {
	t.Parallel()
	s := newSim(t, false, 1)
	s.jobs.Fair = true
	s.push(1, make([]string, 100)...)
	lease, open := s.claim(100)
	s.ack(lease, Retry, open...)

	s.push(2, make([]string, 100)...)
	s.push(3, "", "")
	_, messages := s.claim(30)
	require.Equal(t, map[int64]int{1: 14, 2: 14, 3: 2}, countByPartition(messages))
}

func TestFairClaimsGiveManyPartitionsTheSameTurns(t *testing.T) {
	t.Parallel()
	s := newSim(t, false, 1)
	s.jobs.Fair = true
	const partitions = 700
	for partition := range int64(partitions) {
		s.push(partition+1, make([]string, 5)...)
		if partition == partitions/2 {
			lease, open := s.claim(5 * partitions)
			s.ack(lease, Retry, open...)
		}
	}

	var all []Delivered
	for range 2 * partitions / 7 {
		_, messages := s.claim(7)
		all = append(all, messages...)
	}
	counts := countByPartition(all)
	require.Len(t, counts, partitions)
	for _, count := range counts {
		require.InDelta(t, 2, count, 1)
	}
}

func TestAFairClaimKeepsItsLimitsOfBytesAndPartitions(t *testing.T) {
	t.Parallel()
	s := newSim(t, false, 1)
	s.jobs.Fair = true
	for partition := range int64(4) {
		s.push(partition+1, make([]string, 50)...)
	}

	claim := s.newClaim(0, 20)
	claim.MaxBytes = 7
	_, messages := s.claimOn(0, claim)
	require.Len(t, messages, 3)

	claim = s.newClaim(0, 20)
	claim.Partitions = 2
	_, messages = s.claimOn(0, claim)
	require.Len(t, messages, 20)
	require.Len(t, countByPartition(messages), 2)
}

func TestAnExpiredReceiptCannotExceedThePartitionsLimit(t *testing.T) {
	t.Parallel()
	s := newSim(t, false, 1)
	s.push(1, "", "")
	expired, _ := s.claim(2)
	s.now = s.now.Add(time.Hour)
	s.jobs.MaxInFlightPerPartition = 1
	s.claim(2)

	s.round(0, func(r *rules) bool {
		change := Change{Partition: 1, Offset: 1, Lease: expired, Remaining: time.Minute, Latest: s.now.Add(time.Hour)}
		require.Equal(t, Expired, r.changeOne(&change))
		return true
	})
}

func TestALoadInPagesFollowsTheChangesBetweenThem(t *testing.T) {
	t.Parallel()
	first, second := store.Head{Version: 5, Token: 1}, store.Head{Version: 6, Token: 2}
	var l partialLoad
	require.True(t, l.add(&store.Loaded{Head: first, Rows: []store.Row{{ID: 1}, {ID: 2}}}))

	changes := []store.Logged{{Head: first}, {Head: second, Deleted: []int64{1}}}
	require.False(t, l.add(&store.Loaded{Head: second, Changes: changes[1:]}), "the change log was trimmed")
	require.True(t, l.add(&store.Loaded{Head: second, Changes: changes, Rows: []store.Row{{ID: 3}}}))
	require.Equal(t, []store.Row{{ID: 2}, {ID: 3}}, l.rows)
}

func TestTheCacheEvictsOnlyWhatDoesNotFit(t *testing.T) {
	t.Parallel()
	e := New(Config{CacheBytes: 1_000_000 * bytesPerMessage})
	require.Equal(t, 500_000, e.HighestMaxOpen())

	now := time.Now()
	var groups []*Group
	for i, open := range []int{500_000, 400_000, 300_000, 10} {
		g := e.Group(GroupRef{ID: int64(-1 - i)})
		g.usedAt = now.Add(time.Duration(-i) * time.Second)
		g.view.Store(&view{open: open})
		groups = append(groups, g)
	}

	e.Trim(now)
	for i, g := range groups {
		require.Equal(t, i != 2, g.HasOpen())
	}
}

func TestWaitingRemovalsAreBounded(t *testing.T) {
	t.Parallel()
	all := sweep{removals: []Removal{{leased: true}}}.with(sweep{removals: make([]Removal, maxSweptRemovals)})
	require.LessOrEqual(t, len(all.removals), maxSweptRemovals)
	require.True(t, all.removals[0].leased)
}
