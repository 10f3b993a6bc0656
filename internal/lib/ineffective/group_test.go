package ineffective

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGroupWarnings(t *testing.T) {
	t.Parallel()
	g := Group{Delivery: "key", MaxInFlight: 5, MaxInFlightPerPartition: 5, MaxOpen: 5, HistorySeconds: 1, Fair: true}
	require.Empty(t, g.Warnings())
	g.MaxOpen = 4
	require.Len(t, g.Warnings(), 2)
	g.Delivery = "partition"
	require.Len(t, g.Warnings(), 5)
	require.Empty(t, Group{Delivery: "partition"}.Warnings())
}
