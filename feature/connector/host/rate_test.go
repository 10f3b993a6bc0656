package host

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/time/rate"
)

func TestALowRateSpacesAttemptsButDoesNotDelayAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := destination{limiter: rate.NewLimiter(0.01, 1), sending: make(chan struct{}, 2)}
		began := time.Now()
		for range 2 {
			require.NoError(t, d.awaitTurn(t.Context()))
			<-d.sending
		}
		require.Equal(t, 100*time.Second, time.Since(began).Round(time.Second))

		workers, stop := context.WithCancel(t.Context())
		defer stop()
		waiting := make(chan error, 1)
		go func() { waiting <- d.awaitTurn(workers) }()
		synctest.Wait()

		began = time.Now()
		limited, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		d.suspendAttempts(limited)
		require.Less(t, time.Since(began), time.Second)

		stop()
		require.ErrorIs(t, <-waiting, context.Canceled)
	})
}
