package dedup

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"waggle/broker/segment"
	"waggle/pg"
)

// naiveLog knows every record for ever.
type naiveLog struct {
	head     int64
	records  map[segment.Hash][]Place
	segments []pg.Hydrated
}

func (n *naiveLog) add(micros int64, ids []byte) Segment {
	s := pg.Segment{Base: n.head, CreatedAt: time.UnixMicro(micros), Count: len(ids) / segment.HashSize, IDs: ids}
	n.segments = append(n.segments, pg.Hydrated{Segment: s})
	for i := 0; i < len(ids); i += segment.HashSize {
		h := segment.Hash(ids[i:])
		n.records[h] = append(n.records[h], Place{Offset: n.head, Micros: micros})
		n.head++
	}
	return SegmentOf(&s)
}

// window reads the log newest first, in pages of up to limit segments.
func (n *naiveLog) window(limit int, now int64) *Window {
	var loader Loader
	below := int64(math.MaxInt64)
	for {
		var page []pg.Hydrated
		for _, s := range slices.Backward(n.segments) {
			if s.Base < below && len(page) < limit {
				s.Age = time.UnixMicro(now).Sub(s.CreatedAt)
				page, below = append(page, s), s.Base
			}
		}
		if w := loader.AddPage(page, limit, time.Hour); w != nil {
			return w
		}
	}
}

// A window may say "here" or "surely not" only where that is so; otherwise the range it names holds the record.
func TestAWindowOnlyNarrows(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		n := &naiveLog{records: map[segment.Hash][]Place{}}
		id := func(i int) segment.Hash { return segment.HashOf(fmt.Sprint(i)) }
		now, next := time.Hour.Microseconds(), 0
		appendSome := func() Segment {
			var ids []byte
			named := rapid.IntRange(0, 3).Draw(t, "named") > 0
			for range rapid.IntRange(1, 1000).Draw(t, "count") {
				h := segment.Hash{}
				if named {
					h = id(next)
					next++
				}
				ids = append(ids, h[:]...)
			}
			now += rapid.Int64Range(0, 5*time.Minute.Microseconds()).Draw(t, "later")
			return n.add(now, ids)
		}
		for range rapid.IntRange(0, 40).Draw(t, "before") {
			appendSome()
		}
		w := n.window(rapid.IntRange(1, 30).Draw(t, "page"), now)
		expired := now - time.Hour.Microseconds()
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			switch rapid.IntRange(0, 9).Draw(t, "step") {
			case 0:
				expired = max(expired, now-rapid.Int64Range(0, time.Hour.Microseconds()).Draw(t, "age"))
				w.Expire(expired)
			case 1:
				w.Condense(rapid.IntRange(0, 2000).Draw(t, "keep"))
			case 2: // another broker's append is heard of after the next one
				first, second := appendSome(), appendSome()
				require.False(t, w.Add(second))
				require.True(t, w.Add(first))
				require.True(t, w.Add(second))
			default:
				require.True(t, w.Add(appendSome()))
			}
			require.GreaterOrEqual(t, w.recent.entries, 0)
		}
		require.Equal(t, n.head, w.Head)
		for range 50 {
			h := id(rapid.IntRange(0, next+20).Draw(t, "id"))
			since := int64(0)
			if rapid.Bool().Draw(t, "since") {
				since = rapid.Int64Range(0, n.head).Draw(t, "from")
			}
			at, exact := w.Find(h)
			low, high := w.Candidates(h, since)
			if exact {
				require.Contains(t, n.records[h], at)
				continue
			}
			for _, where := range n.records[h] {
				if where.Offset >= since && where.Micros >= expired {
					require.True(t, low <= where.Offset && where.Offset <= high, "%+v is not in [%d, %d]", where, low, high)
				}
			}
		}
	})
}

func TestAWindowForgetsWhatGrewOld(t *testing.T) {
	t.Parallel()
	w := &Window{}
	for i := range 100 {
		ids := make([]byte, 0, 1000*segment.HashSize)
		for k := range 1000 {
			h := segment.HashOf(fmt.Sprint(i, "/", k))
			ids = append(ids, h[:]...)
		}
		w.Add(Segment{Base: int64(i) * 1000, Micros: int64(i), IDs: ids})
	}
	require.LessOrEqual(t, w.recent.entries, maxExact)
	require.Less(t, w.Bytes(), 100*1000*20, "old ids cost less than half of what they are")
	asked := 0
	for k := range 10000 {
		if low, high := w.Candidates(segment.HashOf(fmt.Sprint("other", k)), 0); low <= high {
			asked++
		}
	}
	require.Less(t, asked, 50, "a new id is seldom looked for")
	w.Expire(1000)
	require.Equal(t, windowCost, w.Bytes())
}

func TestFiltersSeldomCallForALook(t *testing.T) {
	t.Parallel()
	f := newFilter(1 << 16)
	for i := range 1 << 16 {
		f.put(segment.HashOf(fmt.Sprint("in", i)))
	}
	for i := range 1 << 16 {
		require.True(t, f.has(segment.HashOf(fmt.Sprint("in", i))))
	}
	wrong := 0
	for i := range 1 << 20 {
		if f.has(segment.HashOf(fmt.Sprint("out", i))) {
			wrong++
		}
	}
	require.Less(t, wrong, 100, "of a million")
}
