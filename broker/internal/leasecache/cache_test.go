package leasecache

import (
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/process"
)

func TestLeaseMemory(t *testing.T) {
	t.Parallel()
	id := uuid.New()
	p := &catalog.Partition{ID: 3}
	m := New(10_000, process.Metrics{})
	m.Add(id, contract.Consumer{}, []Part{
		{Partition: p, GroupName: "g", Cursor: 1, Acked: -1},
		{Partition: &catalog.Partition{ID: 4}, GroupName: "g", Cursor: 2},
	})
	held, ok := m.Find(id, 3, "g")
	require.True(t, ok)
	require.Equal(t, int64(-1), held.Acked)
	m.Advance(id, 1, 5)
	held, _ = m.Find(id, 3, "g")
	require.Equal(t, int64(5), held.Acked)
	_, ok = m.Find(id, 3, "other")
	require.False(t, ok)
	m.End(id, 1)
	_, ok = m.Find(id, 3, "g")
	require.False(t, ok)
	_, ok = m.Find(id, 4, "g")
	require.True(t, ok)
	m.End(id, 2)
	bytes, leases := m.stats()
	require.Equal(t, []int{0, 0}, []int{bytes, leases})
	for range 1000 {
		m.Add(uuid.New(), contract.Consumer{UserAgent: strings.Repeat("x", 900)},
			[]Part{{Partition: p, IDs: make([]byte, 100)}})
	}
	bytes, leases = m.stats()
	require.LessOrEqual(t, bytes, 10_000)
	require.Positive(t, leases)
	require.Less(t, leases, 10, "what consumers say of themselves counts")
}
