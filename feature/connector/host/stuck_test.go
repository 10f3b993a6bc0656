package host

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/time/rate"

	"waggle/client/worker"
	"waggle/feature/connector"
)

// throttlingSender makes the messages of one key wait for an hour.
type throttlingSender struct{}

func (throttlingSender) Send(_ context.Context, m connector.Message) error {
	if m.Key == "stuck" {
		return &connector.SendError{Err: errors.New("throttled"), RetryAfter: time.Hour}
	}
	return nil
}

func (throttlingSender) Close() {}

func TestADestinationShowsAnErrorWhileAnyMessageIsRetried(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := destination{
			entry:   newEntry(),
			config:  &connector.Destination{},
			sender:  throttlingSender{},
			limiter: rate.NewLimiter(rate.Inf, 1),
			sending: make(chan struct{}, 1),
		}
		var stuck, other worker.Message[json.RawMessage]
		stuck.Key = "stuck"
		ctx, loseLease := context.WithCancel(t.Context())
		go func() { _ = d.deliver(ctx, stuck) }()
		synctest.Wait()

		require.NoError(t, d.deliver(t.Context(), other))
		requireErrorFor(t, d.entry, "throttled", 2*errorTTL)

		loseLease()
		requireErrorFor(t, d.entry, "", time.Second)
	})
}
