package tally

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestASheetIsBounded(t *testing.T) {
	var sheet Sheet
	name := strings.Repeat("g", 1000)
	for i := range 10_000 {
		sheet.See(Group{int64(i), name}, Worker{Host: "h"})
		sheet.Add(Group{int64(i), name}, Counts{Completed: 1})
	}
	batch := sheet.Take()
	require.Len(t, batch.Counts, maxBytes/(entryBytes+len(name)))
	require.Less(t, len(batch.Sightings)*len(name), maxBytes)
	require.Positive(t, batch.Dropped)
	require.Zero(t, sheet.countBytes+sheet.workerBytes+len(sheet.workers))

	for i := range 2 * maxWorkers {
		sheet.See(Group{}, Worker{Name: strconv.Itoa(i), Client: name})
	}
	batch = sheet.Take()
	require.Len(t, batch.Sightings, maxWorkers)
	require.Len(t, batch.Sightings[0].Worker.Client, maxTextBytes)
}

func TestAWaitingWorkerIsInEveryBatch(t *testing.T) {
	var sheet Sheet
	visit := sheet.Enter(Group{}, Worker{Name: "a\x00\xff"})
	for range 2 {
		require.Equal(t, []Sighting{{Worker: Worker{Name: "a\ufffd\ufffd"}}}, sheet.Take().Sightings)
	}

	visit.Leave()
	require.Len(t, sheet.Take().Sightings, 1)
	require.Zero(t, sheet.Take())
}

func TestCountingAKnownGroupAllocatesNothing(t *testing.T) {
	var sheet Sheet
	require.Zero(t, testing.AllocsPerRun(100, func() {
		sheet.Add(Group{1, "g"}, Counts{Completed: 1})
		sheet.See(Group{1, "g"}, Worker{Host: Host("127.0.0.1:1234", "")})
	}))
}

func TestImplausibleDurationsAreLeftOut(t *testing.T) {
	var counts Counts
	for _, took := range []time.Duration{time.Second, -time.Second, 2 * MaxDuration, -2 * MaxDuration} {
		counts.Time(2, took)
	}
	require.Equal(t, Counts{Timed: 4, SumMillis: 2000, MaxMillis: 1000}, counts)
}
