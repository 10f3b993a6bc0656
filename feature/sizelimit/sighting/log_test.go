package sighting

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/feature/sizelimit/store"
)

func TestALongLogIsBoundedAndNeverEarly(t *testing.T) {
	const seconds = 8 * 3600
	var l log
	for end := int64(1); end <= seconds; end++ {
		now := time.Unix(end, 0)
		l.add(end, now, now)
		l.trim(0, now)
	}

	require.Len(t, l.Ends, maxSightings)
	for end := int64(1); end <= seconds; end++ {
		i, _ := slices.BinarySearch(l.Ends, end)
		require.WithinRange(t, l.Seen[i], time.Unix(end, 0), time.Unix(end+seconds/50, 0))
	}
}

func TestTimesNeverFallWithinALog(t *testing.T) {
	var l log
	l.add(1, time.Unix(90, 0), time.Unix(80, 0))
	l.add(2, time.Unix(50, 0), time.Unix(40, 0))
	l.trim(0, time.Unix(50, 0))

	require.True(t, slices.IsSortedFunc(l.Seen, time.Time.Compare))
	require.True(t, slices.IsSortedFunc(l.Appended, time.Time.Compare))
}

func TestEstimatesFollowTransactionIDsAcrossTheirWraparound(t *testing.T) {
	recent := store.Timeline{
		Now: time.Unix(40, 0), NextWriter: 20,
		Times:   []time.Time{time.Unix(30, 0), time.Unix(20, 0), time.Unix(10, 0)},
		Writers: []uint32{10, math.MaxUint32 - 10, 15}, // the oldest segment has been rewritten
	}

	require.WithinRange(t, estimate(recent, math.MaxUint32), time.Unix(29, 0), time.Unix(30, 0))
	require.WithinRange(t, estimate(recent, 12), time.Unix(39, 0), time.Unix(40, 0))
	require.True(t, estimate(recent, math.MaxUint32).Before(estimate(recent, 5)))
}
