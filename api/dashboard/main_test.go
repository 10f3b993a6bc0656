package dashboard_test

import (
	"testing"

	"waggle/internal/testkit"
)

// markup adds an element of class "injected" wherever it is not escaped.
const markup = `'"></textarea></title><i class=injected>&?#%/`

func TestMain(m *testing.M) { testkit.Main(m) }
