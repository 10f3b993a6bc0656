package dedup

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"waggle/broker/segment"
)

// What is held is found, the newest place of each id; what was dropped is not.
func TestRecentIDsAreFoundWhereTheyStand(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var r recent
		var segments []Segment
		base := int64(0)
		hash := func(n int) (h segment.Hash) {
			if n > 0 {
				h = segment.HashOf(string(rune(n)))
			}
			return h
		}
		ids := rapid.IntRange(1, 3000).Draw(t, "ids")
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			if len(segments) > 0 && rapid.IntRange(0, 2).Draw(t, "drop") == 0 {
				require.Equal(t, segments[0], r.drop())
				segments = segments[1:]
				continue
			}
			s := Segment{Base: base, Micros: base * 10}
			for i := range rapid.IntRange(1, 300).Draw(t, "count") {
				h := hash(1 + i) // at least one has an id
				if i > 0 {
					h = hash(rapid.IntRange(0, ids).Draw(t, "id"))
				}
				s.IDs = append(s.IDs, h[:]...)
			}
			base += int64(len(s.IDs)/segment.HashSize + rapid.IntRange(0, 5).Draw(t, "gap"))
			segments = append(segments, s)
			r.add(s)
		}
		newest := map[segment.Hash]Place{}
		entries := 0
		for _, s := range segments {
			for i := range len(s.IDs) / segment.HashSize {
				newest[segment.Hash(s.IDs[i*segment.HashSize:])] = Place{s.Base + int64(i), s.Micros}
				entries++
			}
		}
		require.Equal(t, entries, r.entries)
		for n := 1; n <= ids; n++ {
			want, held := newest[hash(n)]
			got, found := r.find(hash(n))
			require.Equal(t, held, found)
			require.Equal(t, want, got)
		}
	})
}
