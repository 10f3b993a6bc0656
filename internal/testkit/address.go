package testkit

import (
	"testing"

	"waggle/internal/testkit/porttest"
)

// FreeAddress returns an unused loopback address that stays reserved while nothing listens on it. See [porttest].
func FreeAddress(t testing.TB) string {
	t.Helper()
	return porttest.Address(t)
}
