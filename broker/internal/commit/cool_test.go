package commit

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/dedup"
	"waggle/broker/segment"
)

func TestWhatStandsStillIsForgottenAndReadAgain(t *testing.T) {
	t.Parallel()
	tb := newWriters(t, 1, func(c *Config) { c.Lanes, c.Timing.KeptWindows = 1, 0 })
	b := tb.services[0]
	first := tb.push(b, "q", "p", 0, 3)
	l := b.lanes[0]
	kept := func() (windows, segments int) {
		l.mu.Lock()
		defer l.mu.Unlock()
		_, segments, _, _ = b.tail.Stats()
		return len(l.warm), segments
	}
	idleTicks := uint32(DefaultTiming().EvictAfter / DefaultTiming().EvictInterval)
	age := func(ticks uint32) {
		for range ticks {
			b.tail.Tick(idleTicks, coolAtOnce)
		}
	}
	l.cool(time.Now())
	age(idleTicks / 2)
	windows, segments := kept()
	require.Equal(t, []int{1, 1}, []int{windows, segments}, "it may be used again soon")

	l.cool(time.Now().Add(DefaultTiming().EvictAfter + time.Second))
	age(idleTicks)
	windows, segments = kept()
	require.Equal(t, []int{0, 0}, []int{windows, segments})
	require.Zero(t, l.bytes.Load())

	again := b.Push(t.Context(), contract.DefaultTenant, "", []PushItem{item("q", "p", 2), item("q", "p", 3)})
	require.Equal(t, []PushStatus{Duplicate, Queued}, []PushStatus{again[0].Status, again[1].Status})
	require.Equal(t, first[2].MessageID, again[0].MessageID)
	require.Equal(t, `{"n":0}{"n":1}{"n":2}{"n":3}`, tb.stored())
}

func TestOnlyWhatIsReadAgainInOnePageIsForgottenSoon(t *testing.T) {
	t.Parallel()
	now := time.Now()
	w := &dedup.Window{Kept: time.Hour, Used: now.Add(-2 * DefaultTiming().EvictAfter)}
	for base := range int64(firstPage - 1) {
		// Segments without ids have to be read, too.
		w.Add(dedup.Segment{Base: base, IDs: make([]byte, segment.HashSize)})
	}
	require.True(t, DefaultTiming().evictable(w, now, 0))
	require.True(t, w.Add(dedup.Segment{Base: firstPage - 1, IDs: make([]byte, segment.HashSize)}))
	require.False(t, DefaultTiming().evictable(w, now, 0))
	require.True(t, DefaultTiming().evictable(w, now, 1), "it is of another history")
	require.True(t, DefaultTiming().evictable(w, now.Add(time.Hour), 0), "all of it has expired")
	w.Used = time.Time{}
	require.False(t, DefaultTiming().evictable(w, now, 0), "a moment ago it may have been in use")
}

// What others have stored meanwhile would all be read, by the next push with ids, while it waits.
func TestRecordsWithoutIDsKeepNoOldWindowAlive(t *testing.T) {
	t.Parallel()
	tb := newWriters(t, 2, func(c *Config) { c.Lanes, c.Timing.KeptWindows = 1, 0 })
	a, b := tb.services[0], tb.services[1]
	plain := []PushItem{{Queue: "q", Partition: "p", Payload: []byte("1")}}
	tb.push(b, "q", "p", 0, 1)
	require.Equal(t, Queued, a.Push(t.Context(), contract.DefaultTenant, "", plain)[0].Status)
	l := b.lanes[0]
	l.mu.Lock()
	for p := range l.warm {
		stateOf(p).window.Used = stateOf(p).window.Used.Add(-2 * DefaultTiming().CatchUpAfter)
	}
	l.mu.Unlock()
	require.Equal(t, Queued, b.Push(t.Context(), contract.DefaultTenant, "", plain)[0].Status)
	l.cool(time.Now().Add(DefaultTiming().EvictAfter))
	require.Zero(t, l.bytes.Load())
	require.Equal(t, Duplicate, b.Push(t.Context(), contract.DefaultTenant, "",
		[]PushItem{item("q", "p", 0)})[0].Status)
}

func TestAFewIdleWindowsStayUntilTheirIDsExpire(t *testing.T) {
	t.Parallel()
	tb := newWriters(t, 1, func(c *Config) { c.Lanes, c.Timing.KeptWindows = 1, 2 })
	for _, partition := range []string{"a", "b", "c"} {
		tb.push(tb.services[0], "q", partition, 0, 1)
	}
	l := tb.services[0].lanes[0]

	l.cool(time.Now().Add(2 * DefaultTiming().EvictAfter))
	require.Len(t, l.warm, 2)
	l.cool(time.Now().AddDate(0, 1, 0))
	require.Empty(t, l.warm)
}
