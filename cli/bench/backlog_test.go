package bench

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestABacklogHoldsPushersBackUntilMessagesAreConsumed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		b := newBacklog(300, 100)
		end := time.Now().Add(time.Minute)
		for range 3 {
			require.True(t, b.admit(ctx, end))
		}
		admitted := make(chan bool)
		go func() { admitted <- b.admit(ctx, end) }()
		synctest.Wait()
		b.release(99)
		synctest.Wait()
		require.Empty(t, admitted)
		b.release(1)
		require.True(t, <-admitted)

		require.False(t, b.admit(ctx, time.Now().Add(time.Second)), "the time is over")
		cancel()
		require.False(t, b.admit(ctx, end))
		b.release(1000) // more than was admitted: of a message that came twice
		require.True(t, b.admit(t.Context(), end))
		require.True(t, (*backlog)(nil).admit(ctx, end))
	})
}
