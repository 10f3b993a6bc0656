package delivery

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
)

// pushInTurns pushes one message for each of the keys, and does so the given number of times.
func (s *sim) pushInTurns(partition int64, keys, times int) {
	names := make([]string, keys)
	for i := range names {
		names[i] = strconv.Itoa(i)
	}
	s.push(partition, slices.Repeat(names, times)...)
}

// claimTen claims up to ten messages, which may have one key.
func (s *sim) claimTen(broker int, fillsKeys bool) (uuid.UUID, []Delivered) {
	claim := s.newClaim(broker, 10)
	claim.PerKey = 10
	claim.MaxBytes = 11 << 20
	claim.FillsKeys = fillsKeys
	return s.claimOn(broker, claim)
}

// tenOffsets returns offsets that are step apart.
func tenOffsets(first, step int64) []int64 {
	offsets := make([]int64, 10)
	for i := range offsets {
		offsets[i] = first + int64(i)*step
	}
	return offsets
}

func TestADeepBacklogIsFilledByKeyOldestFirst(t *testing.T) {
	t.Parallel()
	const keys, times = 50, 100
	s := newSim(t, true, 3)
	s.pushInTurns(1, keys, times)

	for turn := range int64(keys * times / 10) {
		lease, messages := s.claimTen(int(turn%3), true)
		require.Equal(t, tenOffsets(turn/keys*keys*10+turn%keys, keys), offsetsOf(messages))
		require.LessOrEqual(t, s.cursors[1].Open, 2*fillWindow)
		s.ack(lease, Completed, messages...)
	}
	require.Empty(t, s.rows)
}

func TestFillingKeysStarvesNoPartition(t *testing.T) {
	t.Parallel()
	s := newSim(t, true, 1)
	s.pushInTurns(1, 4, 2000)
	s.claimTen(0, true)
	s.push(2, "late")

	var partitions []int64
	for range 4 {
		lease, messages := s.claimTen(0, true)
		s.ack(lease, Completed, messages...)
		partitions = append(partitions, messages[len(messages)-1].Partition)
	}
	require.Contains(t, partitions, int64(2))
}

func TestFillingKeysReadsABoundedNumberOfBytes(t *testing.T) {
	t.Parallel()
	s := newSim(t, true, 1)
	s.payload = make([]byte, 1<<20)
	s.pushInTurns(1, 100, 1)

	_, messages := s.claimTen(0, true)
	require.Len(t, messages, 10)
	require.Equal(t, maxFillBytes>>20, s.cursors[1].Open)
}

func TestFillingKeysLeavesRoomForOtherPartitions(t *testing.T) {
	t.Parallel()
	s := newSim(t, true, 1)
	s.pushInTurns(1, 1, MaxReadAhead+3*fillWindow)
	s.claimTen(0, true)
	_, none := s.claimTen(0, true)
	require.Empty(t, none)
	require.Equal(t, MaxReadAhead, s.cursors[1].Open)

	s.pushInTurns(2, 1, 20)
	_, messages := s.claimTen(0, true)
	require.Equal(t, tenOffsets(0, 1), offsetsOf(messages))
	require.Equal(t, 10, s.cursors[2].Open)
}

// A claim without FillsKeys is an HTTP pop, or a receive on a broker of an earlier release.
func TestClaimsThatFillKeysMixWithOthers(t *testing.T) {
	t.Parallel()
	s := newSim(t, true, 2)
	s.pushInTurns(1, 4, 10)

	_, inOffsetOrder := s.claimTen(0, false)
	require.Equal(t, tenOffsets(0, 1), offsetsOf(inOffsetOrder))
	s.now = s.now.Add(time.Hour)

	for key := range int64(4) {
		_, messages := s.claimTen(int(key+1)%2, key%2 == 0)
		require.Equal(t, tenOffsets(key, 4), offsetsOf(messages))
	}
}
