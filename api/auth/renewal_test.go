package auth

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRenewalIsDueBeforeTheTokenExpires(t *testing.T) {
	t.Parallel()
	const now = 1_000_000
	v := &Verifier{settings: Settings{ClockSkew: 30 * time.Second}, now: func() time.Time { return time.Unix(now, 0) }}

	for until, expected := range map[float64]time.Duration{
		now + 90:    time.Minute,
		now + 10:    10 * time.Second,
		now - 1:     time.Millisecond,
		1e300:       longestRenewal,
		math.Inf(1): 0,
	} {
		require.Equal(t, expected, v.RenewWithin(&Identity{until: until}), "%v", until)
	}
}
