package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPausedPopsGetNothingAndGoOnAfterwards(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	tb.push(b, "q", "p", 0, 3)
	b.PausePops(true)
	require.True(t, b.PopsPaused())
	require.Nil(t, tb.pop(b, request("q")), "without waiting the answer is empty at once")

	waiting := request("q")
	waiting.Wait, waiting.Timeout = true, 300*time.Millisecond
	began := time.Now()
	require.Nil(t, tb.pop(b, waiting))
	require.GreaterOrEqual(t, time.Since(began), 290*time.Millisecond, "a waiting pop waits, or its client would ask again at once")

	waiting.Timeout = longWait
	parked := tb.park(b, waiting)
	tb.requireUnanswered(b, parked)
	b.PausePops(false)
	answer := <-parked
	require.NotNil(t, answer)
	require.Len(t, answer.Parts[0].Messages, 3)
	tb.ackAll(b, "", answer)
}

func TestPauseReachesPopsThatAreParked(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	waiting := request("q")
	waiting.Wait, waiting.Timeout = true, longWait
	parked := tb.park(b, waiting)
	require.Eventually(t, func() bool { return b.Parked() == 1 }, 30*time.Second, time.Millisecond)
	b.PausePops(true)
	tb.push(b, "q", "p", 0, 2)
	tb.requireUnanswered(b, parked)
	b.PausePops(false)
	answer := <-parked
	require.NotNil(t, answer)
	require.Len(t, answer.Parts[0].Messages, 2)
	require.Equal(t, 1, answer.Parts[0].Attempt, "nothing was claimed meanwhile")
}

func TestDrainEndsAPausedPop(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	b.PausePops(true)
	waiting := request("q")
	waiting.Wait, waiting.Timeout = true, longWait
	parked := tb.park(b, waiting)
	b.Drain(0)
	require.Nil(t, <-parked)
	require.Nil(t, tb.pop(b, waiting), "a draining broker holds nobody for long")
}
