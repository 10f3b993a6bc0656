package claimsize

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg"
)

func TestClaimsGrowWithTheShareOfSkippedRecordsUpToALimit(t *testing.T) {
	t.Parallel()
	var s Stride
	widened := func(batch int) pg.Claim {
		claim := pg.Claim{Batch: batch}
		s.Widen(&claim)
		return claim
	}
	require.Equal(t, pg.Claim{Batch: 10}, widened(10))

	for range 10 {
		s.Learn(1000, 10)
	}
	require.InDelta(t, 1250, widened(10).Batch, 5)
	require.Equal(t, pg.Claim{Batch: maxScanRecords, MaxBytes: maxScanBytes}, widened(1000))

	for range 10 {
		s.Learn(10, 10)
	}
	require.Equal(t, pg.Claim{Batch: 10}, widened(10))
}
