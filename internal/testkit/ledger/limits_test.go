package ledger

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

func TestCheckLimitAllowsExactlyTheLimit(t *testing.T) {
	t.Parallel()
	// Each lease lasts a second. The last has no known start.
	attempts := []client.JobAttempt{3: {EndedAt: time.UnixMilli(9000)}}
	for i, start := range []int64{2000, 1000, 1500} {
		attempts[i] = client.JobAttempt{StartedAt: time.UnixMilli(start), EndedAt: time.UnixMilli(start + 1000)}
	}

	for _, kept := range []taskinfo.Limit{{Concurrency: 2}, {Rate: 2, Burst: 1}, {Rate: 60, Per: 60, Burst: 2}} {
		require.NoError(t, CheckLimit(kept, attempts), "%+v", kept)
	}
	require.ErrorContains(t, CheckLimit(taskinfo.Limit{Concurrency: 1}, attempts), "2 leases")
	require.ErrorContains(t, CheckLimit(taskinfo.Limit{Rate: 1.9, Burst: 1}, attempts), "2 starts")
	require.ErrorContains(t, CheckLimit(taskinfo.Limit{Rate: 59, Per: 60, Burst: 2}, attempts), "3 starts")
}
