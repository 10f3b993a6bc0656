// Package longtest marks scenarios that are too slow for `make test`. `make test-long` runs them.
package longtest

import (
	"os"
	"testing"
)

// Require skips the test unless WAGGLE_TEST_LONG is set.
func Require(t testing.TB) {
	t.Helper()
	if os.Getenv("WAGGLE_TEST_LONG") == "" {
		t.Skip("long scenario: run `make test-long`")
	}
}
