package holdback

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEachMessageWaitsForTheWholeDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var notes Notes
		require.Equal(t, time.Minute, notes.Delay(1, 0, 1, time.Minute))
		time.Sleep(40 * time.Second)
		require.Equal(t, 20*time.Second, notes.Delay(1, 0, 2, time.Minute), "a later message does not restart it")

		time.Sleep(20 * time.Second)
		require.Zero(t, notes.Delay(1, 0, 2, time.Minute))
		require.Equal(t, 40*time.Second, notes.Delay(1, 1, 2, time.Minute))
		require.Positive(t, notes.Delay(1, 0, 2, time.Hour), "the delay was raised")
		require.Positive(t, notes.Delay(2, 0, 2, time.Minute), "another partition")

		time.Sleep(40 * time.Second)
		released, _ := notes.Released(1, time.Minute, 0)
		require.EqualValues(t, 2, released)

		notes.Clear()
		released, _ = notes.Released(1, time.Minute, 0)
		require.Zero(t, released)
	})
}

func TestAnAppendRestartsTheQuietTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var notes Notes
		require.Equal(t, time.Minute, notes.Retry(1, 1, 0, time.Minute))
		time.Sleep(40 * time.Second)
		require.Equal(t, time.Minute, notes.Retry(1, 2, 0, time.Minute))

		time.Sleep(40 * time.Second)
		_, end := notes.Released(1, 0, time.Minute)
		require.Zero(t, end)
		time.Sleep(20 * time.Second)
		_, end = notes.Released(1, 0, time.Minute)
		require.EqualValues(t, 2, end)

		time.Sleep(2 * keepFor)
		notes.Quiet(2, 1, time.Minute)
		require.Len(t, notes.byPartition, 1, "unused notes are dropped")
	})
}
