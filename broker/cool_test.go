package broker

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/dedup"
	"waggle/broker/segment"
)

func TestWhatStandsStillIsForgottenAndReadAgain(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1, func(c *Config) { c.Lanes = 1 })
	b := tb.brokers[0]
	first := tb.push(b, "q", "p", 0, 3)
	l := b.lanes[0]
	kept := func() (windows, segments int) {
		l.mu.Lock()
		defer l.mu.Unlock()
		_, segments, _, _ = b.tail.Stats()
		return len(l.warm), segments
	}
	age := func(ticks uint32) {
		for range ticks {
			b.tail.Tick(idleTicks, coolAtOnce)
		}
	}
	l.cool(time.Now())
	age(idleTicks / 2)
	windows, segments := kept()
	require.Equal(t, []int{1, 1}, []int{windows, segments}, "it may be used again soon")

	l.cool(time.Now().Add(missedWithin + time.Second))
	age(idleTicks)
	windows, segments = kept()
	require.Equal(t, []int{0, 0}, []int{windows, segments})
	require.Zero(t, l.bytes.Load())

	again := b.Push(t.Context(), DefaultTenant, "", []PushItem{item("q", "p", 2), item("q", "p", 3)})
	require.Equal(t, []PushStatus{Duplicate, Queued}, []PushStatus{again[0].Status, again[1].Status})
	require.Equal(t, first[2].MessageID, again[0].MessageID)
	require.Equal(t, numbers(0, 4), payloads(tb.pop(b, request("q"))))
}

func TestOnlyWhatIsReadAgainInOnePageIsForgottenSoon(t *testing.T) {
	t.Parallel()
	now := time.Now()
	w := &dedup.Window{Kept: time.Hour, Used: now.Add(-2 * missedWithin)}
	for base := range int64(firstPage - 1) {
		w.Add(dedup.Segment{Base: base, IDs: make([]byte, segment.HashSize)}) // segments without ids have to be read, too
	}
	require.True(t, evictable(w, now, 0))
	require.True(t, w.Add(dedup.Segment{Base: firstPage - 1, IDs: make([]byte, segment.HashSize)}))
	require.False(t, evictable(w, now, 0))
	require.True(t, evictable(w, now, 1), "it is of another history")
	require.True(t, evictable(w, now.Add(time.Hour), 0), "all of it has expired")
	w.Used = time.Time{}
	require.False(t, evictable(w, now, 0), "a moment ago it may have been in use")
}

// What others have stored meanwhile would all be read, by the next push with ids, while it waits.
func TestRecordsWithoutIDsKeepNoOldWindowAlive(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 2, func(c *Config) { c.Lanes = 1 })
	a, b := tb.brokers[0], tb.brokers[1]
	plain := []PushItem{{Queue: "q", Partition: "p", Payload: []byte("1")}}
	tb.push(b, "q", "p", 0, 1)
	require.Equal(t, Queued, a.Push(t.Context(), DefaultTenant, "", plain)[0].Status)
	l := b.lanes[0]
	l.mu.Lock()
	for p := range l.warm {
		p.window.Used = p.window.Used.Add(-2 * catchUpAfter)
	}
	l.mu.Unlock()
	require.Equal(t, Queued, b.Push(t.Context(), DefaultTenant, "", plain)[0].Status)
	l.cool(time.Now().Add(missedWithin))
	require.Zero(t, l.bytes.Load())
	require.Equal(t, Duplicate, b.Push(t.Context(), DefaultTenant, "", []PushItem{item("q", "p", 0)})[0].Status)
}

func TestACallThatNeedsAllOfAQueueEndsTheRests(t *testing.T) {
	t.Parallel()
	b := idleBroker(t)
	b.ctx = t.Context()
	s := b.watch.addSet(0)
	s.entry(&partition{id: 1}).become(leased)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := b.watch.conclude(ctx, newPopCall(request("q"), time.Now()), []*readySet{s})
	require.ErrorIs(t, err, context.Canceled)

	var rested atomic.Bool
	go func() {
		b.watch.rest(s, time.Hour)
		rested.Store(true)
	}()
	require.Eventually(t, rested.Load, hangLimit, time.Millisecond)
}

// While a flush reads what others have written, it holds the partition.
func TestRecordsWithoutIDsAreComparedWithLittle(t *testing.T) {
	t.Parallel()
	w := &dedup.Window{Used: time.Now()}
	require.True(t, needsComparison(w, false))
	w.Used = w.Used.Add(-catchUpAfter)
	require.False(t, needsComparison(w, false))
	require.True(t, needsComparison(w, true), "it has just caught up")
	w = nil
	require.False(t, needsComparison(w, true))
}
