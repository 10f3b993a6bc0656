package tally

import (
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
)

func TestQuantilesOfMergedHistogramsAreWithinOneBucket(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var halves [2]Histogram
		millis := make([]float64, 1+random.IntN(300))
		for i := range millis {
			millis[i] = math.Exp2(random.Float64() * 26)
			halves[random.IntN(2)].Observe(time.Duration(millis[i] * float64(time.Millisecond)))
		}
		slices.Sort(millis)
		halves[0].Merge(halves[1])

		require.EqualValues(t, len(millis), halves[0].Count())
		for _, share := range []float64{0.5, 0.95} {
			exact := millis[int(math.Ceil(share*float64(len(millis))))-1]
			require.InEpsilon(t, exact, halves[0].QuantileMillis(share), 0.19)
		}
	}
}

func TestATaskSheetCountsJobsAndAttemptsApart(t *testing.T) {
	var sheet TaskSheet
	sheet.Add(1, []taskinfo.Attempt{
		{Task: "a", Outcome: jobinfo.AttemptFailed},
		{Task: "a", Outcome: jobinfo.AttemptRetry},
		{Task: "a", Outcome: jobinfo.AttemptCompleted, State: jobinfo.Completed, Duration: time.Millisecond},
		{Task: "a", Outcome: jobinfo.AttemptExpired, State: jobinfo.DeadLettered, Duration: -1},
		{Task: "a", State: jobinfo.Cancelled},
	})
	batch, _ := sheet.Take()
	want := &TaskCounts{Completed: 1, Failed: 1, FailedAttempts: 2, Durations: Histogram{1, 1}}
	require.Equal(t, TaskBatch{1: {"a": want}}, batch)

	sheet.GiveBack(batch)
	again, _ := sheet.Take()
	require.Equal(t, batch, again)
}

func TestATaskSheetIsBounded(t *testing.T) {
	var sheet TaskSheet
	for queue := range int64(maxTasks/maxQueueTasks + 1) {
		for task := range maxQueueTasks + 1 {
			sheet.Add(queue, []taskinfo.Attempt{{Task: strconv.Itoa(task), State: jobinfo.Completed}})
		}
	}

	batch, dropped := sheet.Take()
	require.Len(t, batch, maxTasks/maxQueueTasks)
	require.Len(t, batch[0], maxQueueTasks)
	require.EqualValues(t, len(batch)+maxQueueTasks+1, dropped)
}
