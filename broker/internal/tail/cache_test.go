package tail

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker/segment"
	"waggle/pg"
)

func built(records int) *segment.Builder {
	b := &segment.Builder{}
	for i := range records {
		b.AppendEncoded(segment.AppendRecord(nil, &segment.Record{Payload: fmt.Append(nil, i)}), segment.Hash{1, byte(i)})
	}
	return b
}

func anyHistory(pg.History) bool { return true }

func TestSegmentsOfAPastHistoryAreNotCached(t *testing.T) {
	t.Parallel()
	c := New(1<<20, func(history pg.History) bool { return history == 2 })
	b := built(1)
	for history, cached := range map[pg.History]bool{1: false, 2: true} {
		c.Clear()
		c.Add(1, 7, 0, time.Time{}, b.Segment(), b.IDs(), history)
		c.AddRead(history, 1, 8, &pg.Segment{IDs: b.IDs()}, b.Segment())
		require.Equal(t, cached, c.Holding(7, 0) != nil, "written in %d", history)
		require.Equal(t, cached, c.Holding(8, 0) != nil, "read in %d", history)
	}
}

func TestTailCache(t *testing.T) {
	t.Parallel()
	stamp := time.UnixMicro(1)
	add := func(c *Cache, base int64, records int) {
		b := built(records)
		c.Add(1, 7, base, stamp, b.Segment(), b.IDs(), 1)
	}

	t.Run("a segment is found by place and time only", func(t *testing.T) {
		t.Parallel()
		c := New(1<<20, anyHistory)
		add(c, 10, 5)
		_, found := c.Get(7, 10, stamp)
		require.True(t, found)
		_, found = c.Get(7, 10, stamp.Add(time.Microsecond))
		require.False(t, found, "another history filled that place")
		_, found = c.Get(8, 10, stamp)
		require.False(t, found)
		add(c, 10, 3)
		got, _ := c.Get(7, 10, stamp)
		require.Equal(t, 3, got.Segment.Len(), "the last one counts")
	})
	t.Run("every place is found, however many stand behind it", func(t *testing.T) {
		t.Parallel()
		var segments []*Entry
		for n := range 20 {
			for base := range int64(2*n + 2) {
				at, found := position(segments, base)
				require.Equal(t, min(int(base+1)/2, n), at)
				require.Equal(t, base%2 == 0 && int(base)/2 < n, found)
			}
			segments = append(segments, &Entry{Base: int64(2 * n)})
		}
	})
	t.Run("a run ends at a gap and where the claim ends", func(t *testing.T) {
		t.Parallel()
		c := New(1<<20, anyHistory)
		add(c, 0, 5)
		add(c, 5, 5)
		add(c, 20, 5)
		add(c, 25, 5)
		for _, r := range []struct {
			next    int64
			records int
			from    int64
			to      int64
		}{
			{0, 100, 0, 10},
			{3, 1, 0, 5},
			{3, 3, 0, 10},
			{12, 100, math.MaxInt64, math.MaxInt64},
			{20, 100, 20, 30},
			{30, 100, math.MaxInt64, math.MaxInt64},
			{-1, 1, 20, 30},
		} {
			from, to := c.Run(7, r.next, r.records)
			require.Equal(t, []int64{r.from, r.to}, []int64{from, to}, "%+v", r)
		}
	})
	t.Run("records are recalled where all of them were written here", func(t *testing.T) {
		t.Parallel()
		c := New(1<<20, anyHistory)
		for _, base := range []int64{0, 5, 10, 20} { // there is a gap before 20
			add(c, base, 5)
		}
		read, later := built(5), built(5)
		c.Add(1, 7, 25, stamp, read.Segment(), read.IDs(), 0)
		c.Add(1, 7, 30, stamp, later.Segment(), later.IDs(), 1)
		c.Add(1, 7, 35, stamp, later.Segment(), later.IDs(), 2)
		size := read.Segment().Size()
		for _, r := range []struct {
			first, last int64
			bytes       int
			bases       []int64
		}{
			{0, 4, 1 << 20, []int64{0}},
			{3, 5, 1 << 20, []int64{0, 5}},
			{14, 14, 1 << 20, []int64{10}},
			{14, 15, 1 << 20, nil},
			{15, 15, 1 << 20, nil},
			{22, 25, 1 << 20, nil}, // the second one was read
			{25, 25, 1 << 20, nil},
			{34, 34, 1 << 20, []int64{30}},
			{34, 35, 1 << 20, nil}, // between them the database got another history
			{39, 40, 1 << 20, nil},
			{-1, 1, 1 << 20, nil},
			{3, 5, 2 * size, []int64{0, 5}},
			{3, 5, 2*size - 1, nil},
		} {
			var bases []int64
			for _, s := range c.Recall(7, r.first, r.last, r.bytes) {
				bases = append(bases, s.Base)
			}
			require.Equal(t, r.bases, bases, "%+v", r)
		}
	})
	t.Run("the least used goes when there is no room", func(t *testing.T) {
		t.Parallel()
		one := (&Entry{Segment: built(5).Segment(), IDs: built(5).IDs()}).cost()
		c := New(10*one, anyHistory)
		for i := range 10 {
			add(c, int64(5*i), 5)
		}
		c.Get(7, 0, stamp)
		add(c, 50, 5)
		_, found := c.Get(7, 0, stamp)
		require.True(t, found)
		_, found = c.Get(7, 5, stamp)
		require.False(t, found)
		bytes, segments, _, _ := c.Stats()
		require.Equal(t, []int{10 * one, 10}, []int{bytes, segments})
		c.Clear()
		bytes, segments, _, _ = c.Stats()
		require.Equal(t, []int{0, 0}, []int{bytes, segments})
	})
}
