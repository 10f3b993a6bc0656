// Package longtest marks scenarios that are too slow for a plain `make test`, or even for `make test FULL=1`.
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

// SkipIfShort leaves the test to `make test FULL=1`.
func SkipIfShort(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow test: run `make test FULL=1`")
	}
}
