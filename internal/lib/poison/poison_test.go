package poison

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyRaceBuildsOverwrite(t *testing.T) {
	t.Parallel()
	for _, want := range []string{"", "a", "payload"} {
		buffer := []byte(want)
		Bytes(buffer)
		if enabled {
			want = strings.Repeat("\xdb", len(want))
		}
		require.Equal(t, want, string(buffer))
	}
}
