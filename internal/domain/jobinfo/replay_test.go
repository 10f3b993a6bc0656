package jobinfo

import (
	"strings"
	"testing"

	"github.com/google/uuid"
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

func TestFirstIDIsReadOnlyFromACopy(t *testing.T) {
	first, other := uuid.NewString(), uuid.NewString()
	for _, row := range []struct{ transactionID, header, want string }{
		{"a", first, "own"},
		{"a:first-id:" + first, "", "own"},
		{"dlq:1", "", "own"},
		{"dlq:1", first, first},
		{"dlq:1:first-id:" + first, other, first},
		{"dlq:1:first-id:" + first + ":replay-of:a", "", first},
		{"dlq:1:replay-of:a:first-id:" + other, first, first},
		{"dlq:1:first-id:short", "", "own"},
	} {
		require.Equal(t, row.want, FirstID("own", row.transactionID, row.header), row.transactionID)
	}
}

func TestACopyNamesItsFirstIDWithinTheLimits(t *testing.T) {
	first := uuid.New()
	const free = maxHeaderBytes - len(FirstIDHeader) - idBytes
	header, suffix := NameFirst(first, maxHeaders-1, free)
	require.Equal(t, first.String(), header)
	require.Empty(t, suffix)

	for _, full := range [][2]int{{maxHeaders, 0}, {1, free + 1}} {
		header, suffix := NameFirst(first, full[0], full[1])
		require.Empty(t, header)
		require.Equal(t, first.String(), FirstID("own", "dlq:1"+suffix, ""))
	}
}
