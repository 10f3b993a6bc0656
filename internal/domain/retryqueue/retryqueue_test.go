package retryqueue

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParents(t *testing.T) {
	t.Parallel()
	for name, want := range map[string][]string{
		"orders":              nil,
		"orders.retry":        nil,
		"orders.retry.group":  {"orders"},
		"a.retry.b.retry.c":   {"a", "a.retry.b"},
		"a.retry.retry.group": {"a", "a.retry"},
	} {
		require.Equal(t, want, Parents(name), name)
	}
}
