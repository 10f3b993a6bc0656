package host

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/time/rate"

	"waggle/client/worker"
	"waggle/feature/connector"
)

func newDestination(sender connector.Sender) *destination {
	return &destination{
		entry:   newEntry(),
		config:  &connector.Destination{},
		sender:  sender,
		limiter: rate.NewLimiter(rate.Inf, 1),
		sending: make(chan struct{}, 1),
	}
}

func delivered(id, key string, attempt int) worker.Message[json.RawMessage] {
	var m worker.Message[json.RawMessage]
	m.ID, m.Key, m.DeliveryAttempt = id, key, attempt
	return m
}

func TestTheBackOffFollowsTheStoredAttempt(t *testing.T) {
	t.Parallel()
	for attempt, want := range map[int]time.Duration{
		1: 250 * time.Millisecond, 2: 500 * time.Millisecond, 8: 32 * time.Second, 9: time.Minute, 1 << 30: time.Minute,
	} {
		require.InEpsilon(t, want, delayAfter(attempt), 0.21, "attempt %d", attempt)
	}
}

func TestOnlyTheLastOrAPermanentFailureIsNotRetried(t *testing.T) {
	t.Parallel()
	refused := errors.New("refused")

	for name, test := range map[string]struct {
		err     error
		attempt int
		retried bool
	}{
		"before the last": {refused, 2, true},
		"the last":        {refused, 3, false},
		"after a crash":   {refused, 4, false},
		"permanent":       {&connector.SendError{Err: refused, Permanent: true}, 1, false},
	} {
		sender := &failingSender{err: test.err}
		d := newDestination(sender)
		d.config.MaxAttempts = 3

		err := d.deliverOnce(t.Context(), delivered("m", "k", test.attempt))
		require.EqualError(t, err, "refused", name)
		require.Equal(t, test.retried, errors.As(err, new(retryLater)), name)
		require.Equal(t, 1, sender.attempts, name)
	}
}

func TestAWaitingMessageKeepsItsErrorInTheStatus(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := newDestination(throttlingSender{})
		require.Error(t, d.deliverOnce(t.Context(), delivered("1", "stuck", 1)))
		require.NoError(t, d.deliverOnce(t.Context(), delivered("2", "other", 1)))
		requireErrorFor(t, d.entry, "throttled", time.Hour)

		// The retry went to another broker.
		time.Sleep(d.config.Timeout() + retryErrorMargin)
		requireErrorFor(t, d.entry, "", time.Second)

		// The retry succeeds here.
		require.Error(t, d.deliverOnce(t.Context(), delivered("3", "stuck", 1)))
		require.NoError(t, d.deliverOnce(t.Context(), delivered("3", "recovered", 2)))
		requireErrorFor(t, d.entry, "", time.Second)
	})
}

func TestErrorsOfWaitingMessagesAreBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e := newEntry()
		var errs retryErrors
		errs.add(e, "stuck", errors.New("longest"), time.Hour)
		for i := range 2 * maxRetryErrors {
			errs.add(e, fmt.Sprint(i), errors.New("brief"), time.Second)
		}
		require.Len(t, e.failures, maxRetryErrors)

		time.Sleep(time.Second)
		requireErrorFor(t, e, "longest", time.Minute)
	})
}
