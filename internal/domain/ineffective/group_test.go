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

func TestStorageWarnings(t *testing.T) {
	t.Parallel()
	values := map[string]any{"tierAfterSeconds": 60.0, "retentionEnabled": true, "retentionSeconds": 121.0}
	require.Contains(t, QueueOptions(values, nil)[0], "set storage=tiered")
	values["storage"] = "tiered"
	require.Empty(t, QueueOptions(values, nil))
	values["retentionSeconds"] = 120.0
	require.Contains(t, QueueOptions(values, nil)[0], "expire too soon")
}
