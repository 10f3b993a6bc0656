package waithook_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client/internal/waithook"
)

func TestAWaitWithoutADeadlineHasNoTimeout(t *testing.T) {
	ctx, timeout := waithook.WithTimeout(context.Background())
	require.Nil(t, timeout)
	require.Nil(t, waithook.TimeoutOf(ctx))
	require.NoError(t, timeout.Err())
}

func TestATimeoutIgnoresThePassedRealTimeAndFailsOnceExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		time.Sleep(30 * time.Millisecond)

		ctx, timeout := waithook.WithTimeout(ctx)
		require.Equal(t, time.Minute, timeout.Duration)
		require.NoError(t, timeout.Err())

		waithook.TimeoutOf(ctx).Expire()
		require.ErrorIs(t, timeout.Err(), context.DeadlineExceeded)
	})
}
