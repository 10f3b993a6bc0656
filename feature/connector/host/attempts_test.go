package host

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"waggle/client/worker"
	"waggle/feature"
	"waggle/feature/connector"
)

// failingSender counts its attempts. It recovers after ten, so that a missing limit does not hang the test.
type failingSender struct {
	err      error
	attempts int
}

func (s *failingSender) Send(context.Context, connector.Message) error {
	s.attempts++
	if s.attempts > 10 {
		return nil
	}
	return s.err
}

func (*failingSender) Close() {}

func TestDeliveryAttemptsAreLimited(t *testing.T) {
	t.Parallel()
	refused := errors.New("refused")

	for name, test := range map[string]struct {
		err      error
		attempts int
	}{
		"temporary":        {refused, 3},
		"permanent":        {&connector.SendError{Err: refused, Permanent: true}, 1},
		"long Retry-After": {&connector.SendError{Err: refused, RetryAfter: 24 * time.Hour}, 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := &Host{env: feature.Env{Logger: zap.NewNop()}}
			sender := &failingSender{err: test.err}
			d := destination{
				entry:   h.newSet(nil).add("d", "destination", "http", "q"),
				config:  &connector.Destination{MaxAttempts: 3},
				sender:  sender,
				limiter: rate.NewLimiter(rate.Inf, 1),
				sending: make(chan struct{}, 1),
			}
			var m worker.Message[json.RawMessage]
			m.DeliveryAttempt = 1

			began := time.Now()
			require.ErrorContains(t, d.deliver(t.Context(), m), "refused", name)
			require.Equal(t, test.attempts, sender.attempts, name)
			require.LessOrEqual(t, time.Since(began), 2*time.Hour, "a delay lasts at most an hour")
		})
	}
}
