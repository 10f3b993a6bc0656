package receipt_test

import (
	"testing"

	"waggle/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }
