package clocklimit

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheLimitAdvancesWhileAJobRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, found := From(t.Context())
		require.False(t, found)

		start := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
		ctx := With(t.Context(), start)
		time.Sleep(5 * time.Minute)

		latest, found := From(ctx)
		require.True(t, found)
		require.Equal(t, start.Add(5*time.Minute), latest)
	})
}
