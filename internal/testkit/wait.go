package testkit

import (
	"context"
	"iter"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/lib/retry"
)

// Timeout bounds a wait for something that must happen. It detects hangs and says nothing about speed.
const Timeout = time.Minute

// Eventually polls until the condition holds, and returns how long that took. It fails the test after Timeout.
func Eventually(t testing.TB, what string, holds func() bool) time.Duration {
	t.Helper()
	return EventuallyEvery(t, 2*time.Millisecond, what, holds)
}

// EventuallyEvery is Eventually with a longer interval, for a condition that is expensive to check.
func EventuallyEvery(t testing.TB, interval time.Duration, what string, holds func() bool) time.Duration {
	t.Helper()
	began := time.Now()
	for !holds() {
		require.Less(t, time.Since(began), Timeout, "waited in vain until: %s", what)
		time.Sleep(interval)
	}
	return time.Since(began)
}

// Polls runs a loop's body at once, and again after each interval. The last run begins when the duration has passed.
// Use it to check that something stays true, or for a wait that needs its own limit or failure message.
func Polls(duration, interval time.Duration) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		end := time.Now().Add(duration)
		for {
			now := time.Now()
			if !yield(now) || !now.Before(end) {
				return
			}
			time.Sleep(interval)
		}
	}
}

// AwaitTime returns when the clock has passed a known time, such as the expiry of a token.
func AwaitTime(at time.Time) {
	for !time.Now().After(at) {
		time.Sleep(time.Until(at))
	}
}

// Pace sleeps to shape a workload: the gap between requests, a handler's work, or the length of a fault or a
// measurement. Never use it to wait for the product to do something.
func Pace(duration time.Duration) { time.Sleep(duration) }

// Pause lets the load run for a random time, so that what comes next meets it anywhere.
func Pause(low, high time.Duration) { time.Sleep(low + rand.N(high-low)) }

// BackOff keeps a client from hammering brokers that cannot serve it now.
func BackOff(ctx context.Context) {
	_ = retry.Sleep(ctx, 20*time.Millisecond)
}
