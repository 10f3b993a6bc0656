package node_test

import (
	"os"
	"testing"

	"waggle/internal/testkit"
)

func TestMain(m *testing.M) {
	if url := os.Getenv(consumerURL); url != "" {
		os.Exit(consumeUntilPoison(url))
	}
	testkit.Main(m)
}
