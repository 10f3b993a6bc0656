package options

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSentOptionsOverrideDefaults(t *testing.T) {
	t.Parallel()
	for name, value := range Default.Echo() {
		sent := map[string]any{name: value}
		require.Equal(t, sent, Defaults{name: "other"}.For(sent, true, false))
	}

	tiered := map[string]any{"storage": "tiered"}
	require.Equal(t, tiered, Defaults{"compaction": true}.For(tiered, true, false))
}
