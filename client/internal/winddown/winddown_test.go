package winddown_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client/internal/winddown"
)

func TestASilentPopEndsAfterTheGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stopping, stop := context.WithCancel(t.Context())
		ctx, end := winddown.Begin(t.Context(), stopping)
		defer end()

		time.Sleep(time.Hour)
		require.NoError(t, ctx.Err())
		require.False(t, winddown.IsStopping(ctx))

		stop()
		stopped := time.Now()
		require.True(t, winddown.IsStopping(ctx))

		<-ctx.Done()
		require.Equal(t, winddown.Grace, time.Since(stopped))
		require.Greater(t, time.Since(stopped), winddown.Poll, "a poll must be able to end by itself")
	})
}

func TestAPopWithMessagesEndsOnlyWithTheWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		work, abort := context.WithCancel(t.Context())
		stopping, stop := context.WithCancel(t.Context())
		ctx, end := winddown.Begin(work, stopping)
		defer end()

		stop()
		time.Sleep(winddown.Grace - time.Millisecond)
		winddown.Delivering(ctx)
		time.Sleep(time.Hour)
		require.NoError(t, ctx.Err())

		abort()
		require.ErrorIs(t, ctx.Err(), context.Canceled)
	})
}

func TestEndReleasesTheContext(t *testing.T) {
	ctx, end := winddown.Begin(t.Context(), t.Context())
	end()
	require.ErrorIs(t, ctx.Err(), context.Canceled)
}

func TestOtherContextsNeverStop(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	winddown.Delivering(ctx)
	require.False(t, winddown.IsStopping(ctx))
}
