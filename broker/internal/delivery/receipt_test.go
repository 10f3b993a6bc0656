package delivery

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
)

// change applies one change on the second broker. It also returns whether peers must be told.
func (s *sim) change(change Change) (standing Standing, hastened bool) {
	s.round(1, func(r *rules) bool {
		standings, err := r.change([]Change{change})
		require.NoError(s.t, err)
		standing, hastened = standings[0], r.hastened
		return true
	})
	return standing, hastened
}

func TestADeadlineMovesForOneMessage(t *testing.T) {
	t.Parallel()
	s := newSim(t, false, 2)
	s.push(1, "", "", "")
	start := s.now
	lease, _ := s.claim(3)
	latest := start.Add(time.Hour)

	standing, hastened := s.change(Change{Partition: 1, Offset: 0, Lease: lease, Remaining: time.Hour, Latest: latest})
	require.Equal(t, Changed, standing)
	require.False(t, hastened)
	_, hastened = s.change(Change{Partition: 1, Offset: 2, Lease: lease, Remaining: time.Second, Latest: latest})
	require.True(t, hastened)

	for _, step := range []struct {
		after  time.Duration
		offset int64
	}{{time.Second, 2}, {time.Minute, 1}, {time.Hour, 0}} {
		s.now = start.Add(step.after - time.Microsecond)
		_, early := s.claim(3)
		require.Empty(t, early)

		s.now = start.Add(step.after)
		again, due := s.claim(3)
		require.Len(t, due, 1)
		require.Equal(t, step.offset, due[0].Offset)
		require.Equal(t, 2, due[0].Attempt)
		require.Equal(t, start.UnixMicro(), due[0].FirstDelivered)
		s.ack(again, Completed, due...)
	}
}

func TestADeadlineCannotPassItsLimit(t *testing.T) {
	t.Parallel()
	s := newSim(t, false, 2)
	s.push(1, "")
	lease, _ := s.claim(1)
	change := Change{Partition: 1, Lease: lease, Remaining: time.Hour, Latest: s.now.Add(time.Hour)}

	s.now = s.now.Add(time.Second)
	standing, _ := s.change(change)
	require.Equal(t, TooLate, standing)

	s.now = s.now.Add(time.Minute)
	_, messages := s.claim(1)
	require.Len(t, messages, 1, "the first deadline still applies")
}

func TestAnOverdueMessageIsLeasedBriefly(t *testing.T) {
	t.Parallel()
	s := newSim(t, false, 1)
	s.push(1, "")
	take := func() (taken int) {
		claim := s.newClaim(0, 1)
		claim.LeaseTime, claim.MaxAttempts = time.Hour, 1
		s.round(0, func(r *rules) bool {
			result, err := r.claim(claim)
			require.NoError(t, err)
			taken = len(result.Messages)
			return true
		})
		return taken
	}

	require.Equal(t, 1, take())
	s.now = s.now.Add(overdueLease)
	require.Zero(t, take())

	s.now = s.now.Add(time.Hour)
	require.Equal(t, 1, take())
	s.now = s.now.Add(overdueLease)
	require.Equal(t, 1, take(), "a broker that dies before the move delays it only briefly")
}

func TestALeaseThatWasGivenBackSupersedesNothing(t *testing.T) {
	t.Parallel()
	s := newSim(t, false, 2)
	s.push(1, "")
	expired, _ := s.claim(1)
	s.now = s.now.Add(time.Minute)
	unwanted, _ := s.claim(1)
	s.round(0, func(r *rules) bool {
		require.NoError(t, r.release(unwanted))
		return true
	})

	standing, _ := s.change(Change{Partition: 1, Lease: expired, Settle: true})
	require.Equal(t, Changed, standing)
	_, messages := s.claim(1)
	require.Empty(t, messages)
}

// TestASplitKeyIsDeliveredUpToItsFirstLease compares random claims, deadlines and deletes with a list of one key.
func TestASplitKeyIsDeliveredUpToItsFirstLease(t *testing.T) {
	t.Parallel()
	type listed struct {
		offset   int64
		lease    uuid.UUID
		deadline time.Time
	}
	s := newSim(t, true, 3)
	s.policy.SplitsKeys = true
	random := rand.New(rand.NewPCG(1, 1))

	var key []*listed
	for range 3000 {
		s.now = s.now.Add(time.Duration(random.IntN(10)) * time.Second)
		if len(key) < 8 {
			key = append(key, &listed{offset: int64(len(s.keys[1]))})
			s.push(1, "k")
		}

		if m := key[random.IntN(len(key))]; m.deadline.After(s.now) {
			change := Change{Partition: 1, Offset: m.offset, Lease: m.lease, Latest: s.now.Add(time.Hour)}
			change.Settle = random.IntN(4) == 0
			change.Remaining = time.Duration(random.IntN(2)) * time.Minute
			standing, _ := s.change(change)
			require.Equal(t, Changed, standing)

			m.deadline = s.now.Add(change.Remaining)
			key = slices.DeleteFunc(key, func(other *listed) bool { return other == m && change.Settle })
		}

		broker := random.IntN(len(s.brokers))
		claim := s.newClaim(broker, 10)
		claim.PerKey = 1 + random.IntN(6)
		var want, got []int64
		for _, m := range key[:min(len(key), claim.PerKey)] {
			if m.deadline.After(s.now) {
				break
			}
			m.lease, m.deadline = claim.Lease, s.now.Add(s.policy.LeaseTime)
			want = append(want, m.offset)
		}

		s.round(broker, func(r *rules) bool {
			result, err := r.claim(claim)
			require.NoError(t, err)
			for _, m := range result.Messages {
				got = append(got, m.Offset)
			}
			return true
		})
		require.Equal(t, want, got)
	}
}

func TestAReceiptOfALostMessageDoesNotSettleItsSuccessor(t *testing.T) {
	t.Parallel()
	s := newSim(t, false, 2)
	s.push(1, "")
	received := s.now.Truncate(time.Millisecond)
	expired, _ := s.claim(1)
	s.now = s.now.Add(time.Minute)
	unwanted, _ := s.claim(1)
	s.round(0, func(r *rules) bool {
		require.NoError(t, r.release(unwanted))
		return true
	})

	standing, _ := s.change(Change{Partition: 1, Lease: uuid.New(), Received: received.Add(-time.Second), Settle: true})
	require.Equal(t, Superseded, standing)
	standing, _ = s.change(Change{Partition: 1, Lease: expired, Received: received, Settle: true})
	require.Equal(t, Changed, standing)
}
