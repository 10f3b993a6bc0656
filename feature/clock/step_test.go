package clock

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/feature/clock/store"
)

var (
	brokerStart = time.Now()
	serverStart = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
)

// readingAt is sent after the given time, when the server's clock is off by the offset. It follows the step.
func readingAt(after, offset time.Duration, step store.Step) *reading {
	now, sent := serverStart.Add(after+offset), brokerStart.Add(after)
	sample := store.Sample{Now: now, Shown: now, Seen: now, Step: step}
	if step.Size != 0 {
		sample.Shown = step.At
	}
	return &reading{Sample: sample, sent: sent, received: sent}
}

func TestASlowResponseIsNoStep(t *testing.T) {
	t.Parallel()
	for _, readAfter := range []time.Duration{0, 30 * time.Second, time.Minute} {
		slow := readingAt(time.Second, readAfter, store.Step{})
		slow.received = slow.sent.Add(time.Minute)
		require.Zero(t, slow.stepSince(readingAt(0, 0, store.Step{})))
		require.Zero(t, readingAt(2*time.Minute, 0, store.Step{}).stepSince(slow))
	}
}

func TestDeletionsAreHeldUntilTheClockIsCorrected(t *testing.T) {
	t.Parallel()
	var last store.Step
	var after, offset time.Duration
	stepTo := func(to time.Duration) store.Step {
		earlier := readingAt(after, offset, last)
		after, offset = after+time.Second, to
		step, found := readingAt(after, offset, last).newStep(earlier)
		require.True(t, found)
		last = step
		return step
	}

	step := stepTo(jump)
	require.False(t, step.Repairing)
	require.True(t, holdsDeletions(step, step.At.Add(maxHold-time.Second)))
	require.False(t, holdsDeletions(step, step.At.Add(maxHold)), "the step has stayed")

	step = stepTo(jump / 2)
	require.True(t, step.Corrects)
	require.True(t, step.Repairing)
	require.True(t, holdsDeletions(step, step.At), "the clock is still ahead")

	step = stepTo(0)
	require.False(t, holdsDeletions(step, step.At))
	require.False(t, stepTo(-jump).Corrects)
	require.True(t, stepTo(-jump/2).Repairing, "some stamps are still in the future")
}
