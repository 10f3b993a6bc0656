package broker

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
	m := newLeaseMemory(10_000, process.Metrics{})
	m.add(id, contract.Consumer{}, []heldPart{{partition: p, groupName: "g", cursor: 1, low: -1}, {partition: &catalog.Partition{ID: 4}, groupName: "g", cursor: 2}})
	held, ok := m.find(id, 3, "g")
	require.True(t, ok)
	require.Equal(t, int64(-1), held.low)
	m.advance(id, 1, 5)
	held, _ = m.find(id, 3, "g")
	require.Equal(t, int64(5), held.low)
	_, ok = m.find(id, 3, "other")
	require.False(t, ok)
	m.end(id, 1)
	_, ok = m.find(id, 3, "g")
	require.False(t, ok)
	_, ok = m.find(id, 4, "g")
	require.True(t, ok)
	m.end(id, 2)
	bytes, leases := m.stats()
	require.Equal(t, []int{0, 0}, []int{bytes, leases})
	for range 1000 {
		m.add(uuid.New(), contract.Consumer{UserAgent: strings.Repeat("x", 900)}, []heldPart{{partition: p, ids: make([]byte, 100)}})
	}
	bytes, leases = m.stats()
	require.LessOrEqual(t, bytes, 10_000)
	require.Positive(t, leases)
	require.Less(t, leases, 10, "what consumers say of themselves counts")
}
