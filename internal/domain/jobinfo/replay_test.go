package jobinfo

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACopyNamesItsOriginalWithinTheLimits(t *testing.T) {
	for _, full := range [][2]int{{maxHeaders, 0}, {1, maxHeaderBytes - len(ReplayOfHeader)}} {
		replayOf, suffix := NameOriginal("a", full[0], full[1])
		require.Empty(t, replayOf)
		require.Equal(t, "a", OriginalID("dlq:1"+suffix, ""))
	}

	replayOf, suffix := NameOriginal(strings.Repeat("a", 65_535), 0, 0)
	require.Empty(t, replayOf+suffix)
}
