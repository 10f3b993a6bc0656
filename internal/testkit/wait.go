package testkit

import (
	"context"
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
	began := time.Now()
	for !holds() {
		require.Less(t, time.Since(began), Timeout, "waited in vain until: %s", what)
		time.Sleep(2 * time.Millisecond) // between two questions
	}
	return time.Since(began)
}

// Pause lets the load run for a random time, so that what comes next meets it anywhere.
func Pause(low, high time.Duration) { time.Sleep(low + rand.N(high-low)) }

// BackOff keeps a client from hammering brokers that cannot serve it now.
func BackOff(ctx context.Context) {
	_ = retry.Sleep(ctx, 20*time.Millisecond)
}
