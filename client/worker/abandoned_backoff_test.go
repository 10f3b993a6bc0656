package worker

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
)

func TestTheBackoffOfAnAbandonedHandlerDoesNotCountSnoozes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		defer close(release)
		stuck := Handler{call: func(context.Context, []client.Message) error {
			<-release
			return nil
		}}

		w := &worker{Config: Config{HandlerTimeout: time.Second, Logger: slog.New(slog.DiscardHandler)}}
		snoozed := []client.Message{{DeliveryAttempt: 11, UncountedAttempts: 10}}
		_, err := w.invokeWithTimeout(t.Context(), stuck, snoozed, nil)
		require.ErrorIs(t, err, errAbandoned)
		require.InDelta(t, 1, OutcomeOf(err).Delay.Seconds(), 0.25)
	})
}
