package ledger

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestASeriesSeesBrokenGuarantees(t *testing.T) {
	t.Parallel()
	s := &Series{Name: "s", Ordered: true, attempts: 3, acknowledged: []int{0, 2}}

	require.Empty(t, s.Check([]int{0, 2}))
	require.Empty(t, s.Check([]int{0, 1, 2}), "a write without a response may have been stored")
	require.Equal(t, []string{"s 2: lost"}, s.Check([]int{0, 1}))
	require.Equal(t, []string{"s 2: stored twice"}, s.Check([]int{0, 2, 2}))
	require.Equal(t, []string{"s 0: out of order"}, s.Check([]int{2, 0}))
	require.Equal(t, []string{"s 3: never written"}, s.Check([]int{0, 2, 3}))
}
