package growthtest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
)

// The other cases prove nothing if brokers cannot read what fill.sql has stored.
func TestBrokersReadTheFilledRows(t *testing.T) {
	usual, large := startSites(t, 1)
	requireFlat(t, usual, large, func(s *site) cost {
		return s.measure(t, func() {
			popped, err := s.clients[0].Pop(t.Context(), client.PopRequest{
				Queue: "old-jobs", Group: "new", Mode: "all", Batch: 10,
			})
			require.NoError(t, err)
			require.Len(t, popped.Messages, 10)
			require.JSONEq(t, "1", string(popped.Messages[9].Data))
		})
	})
}
