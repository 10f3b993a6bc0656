package bench

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/longtest"
)

func TestFilterRowsDeliverOneMessageInAHundred(t *testing.T) {
	longtest.Require(t)
	config := shortConfig(t, "filterheader", "filterpayload")
	config.Rounds = 1

	report, err := runUntilMeasured(t, realCluster(t, 1), config)
	require.NoError(t, err)
	require.Len(t, report.Rows, 2)
	for _, row := range report.Rows {
		require.Zero(t, row.Failed, row.Name)
		require.True(t, row.Audit.clean(), row.Audit)
		require.Equal(t, config.Records/100, row.Audit.Delivered, row.Name)
		require.Positive(t, *row.Ratio, row.Name)
	}
}
