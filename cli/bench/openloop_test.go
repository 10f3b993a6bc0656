package bench

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A server that stands still for a second is seen by all requests that were planned in that second, not only by the one that was
// on its way.
func TestAnOpenLoopCountsFromThePlannedMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		p := newPace(begin, 100)
		s := span{begin, begin.Add(3 * time.Second)}
		latencies := newHistogram()
		for {
			planned, ok := p.take(t.Context(), s.end)
			if !ok {
				break
			}
			if planned.Equal(begin.Add(time.Second)) {
				time.Sleep(time.Second)
			}
			require.NoError(t, latencies.RecordValue(max(time.Since(planned), time.Microsecond).Microseconds()))
		}
		require.Equal(t, int64(300), latencies.TotalCount(), "all that were planned are sent")
		require.InDelta(t, 800, float64(latencies.ValueAtQuantile(90))/1000, 150, "a tenth of all waited for most of the second")
		require.Less(t, latencies.ValueAtQuantile(50), int64(10_000))
	})
}

func TestAClosedLoopIsAlwaysNow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p *pace
		at, ok := p.take(t.Context(), time.Now().Add(time.Second))
		require.True(t, ok)
		require.Equal(t, time.Now(), at)
		_, ok = p.take(t.Context(), time.Now())
		require.False(t, ok)
	})
}

func TestPartsOfASpan(t *testing.T) {
	begin := time.Now()
	s := span{begin, begin.Add(6 * time.Second)}
	for after, part := range map[time.Duration]int{
		-time.Second: 0, 0: 0, 999 * time.Millisecond: 0, time.Second: 1, 5999 * time.Millisecond: 5, 6 * time.Second: 5, time.Hour: 5,
	} {
		require.Equal(t, part, s.partOf(begin.Add(after)), after)
	}
}
