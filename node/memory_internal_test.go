package node

import (
	"testing"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/stretchr/testify/require"
)

func TestASmallHeapMayGrowByTheHeadroomAndALargeOneDoubles(t *testing.T) {
	t.Parallel()
	for live, want := range map[uint64]int{0: 3200, 4 << 20: 3200, 32 << 20: 400, 128 << 20: 100, 1 << 30: 100} {
		require.Equal(t, want, headroomPercent(live), "%d live bytes", live)
	}
}

func TestMemoryIsGivenBackOnceWhenABurstIsOver(t *testing.T) {
	var m trimmer
	require.False(t, m.due(10<<20), "at start")
	require.False(t, m.due(11<<20), "little was allocated")
	require.False(t, m.due(100<<20), "the burst goes on")
	require.True(t, m.due(101<<20))
	require.False(t, m.due(102<<20), "once")
	require.False(t, m.due(200<<20))
	require.True(t, m.due(201<<20), "after the next burst")
}

func TestBuffersFollowFromTheMemoryLimit(t *testing.T) {
	t.Parallel()
	for limit, want := range map[uint64]int{1: 64 << 20, 1 << 30: 128 << 20, 2 << 30: 256 << 20, 1 << 63: 256 << 20} {
		sizes := memorySizesFor(memlimit.Limit(limit), 64<<20)
		require.Equal(t, max(sizes.pushes, 128<<20), sizes.fetches)
		for _, size := range []int{sizes.pushes, sizes.popResponses, sizes.frontend} {
			require.Equal(t, want, size, limit)
		}
		require.EqualValues(t, 2*want, sizes.httpBodies, limit)
	}

	unknown := func() (uint64, error) { return 0, memlimit.ErrNoLimit }
	require.Equal(t, int64(256<<20), memorySizesFor(unknown, 1<<10).httpBodies)
	require.Equal(t, int64(8<<30), memorySizesFor(unknown, 1<<30).httpBodies)
	require.Equal(t, int64(2<<30), memorySizesFor(memlimit.Limit(1), 1<<30).httpBodies, "the largest body fits twice")
}
