package retry_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/lib/retry"
)

var policy = retry.Policy{Initial: time.Second, Max: 5 * time.Second}

func TestDelaysDoubleUpToTheMaximum(t *testing.T) {
	t.Parallel()
	delays := policy.Start()
	for _, seconds := range []time.Duration{1, 2, 4, 5, 5} {
		require.Equal(t, seconds*time.Second, delays.Next())
	}
	delays.Reset()
	require.Equal(t, time.Second, delays.Next())
}

func TestWaitEndsWithTheContext(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		start, delays := time.Now(), policy.Start()
		require.NoError(t, delays.Wait(ctx))
		require.ErrorIs(t, delays.Wait(ctx), context.DeadlineExceeded)
		require.Equal(t, 2*time.Second, time.Since(start))
	})
}
