package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTimestampSpellings(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"2020-01-01", "2020-01-01 00:00", "2020-01-01T02:00:00 02:00", "2020-01-01 02:00:00.000+02", "2020-01-01T02:00:00 +0200",
		"2019-12-31t22:00-02:00", "2020-01-01 00:00:00 UTC",
	} {
		at, err := ParseTimestamp(text)
		require.NoError(t, err)
		require.Equal(t, time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC), at.UTC(), text)
	}
}
