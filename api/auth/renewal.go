package auth

import (
	"math"
	"time"
)

// longestRenewal keeps a distant expiry within the range of time.Duration.
const longestRenewal = 365 * 24 * time.Hour

// RenewWithin returns the time in which a long-lived connection should present a new token: until the exp claim or, if
// that has passed, until the end of the allowed clock skew. It is zero for a token that does not expire, and otherwise
// between a millisecond and a year.
func (v *Verifier) RenewWithin(id *Identity) time.Duration {
	if math.IsInf(id.until, 1) {
		return 0
	}

	seconds := id.until - float64(v.now().UnixMilli())/1000
	if skew := v.settings.ClockSkew.Seconds(); seconds > skew {
		seconds -= skew
	}
	seconds = min(seconds, longestRenewal.Seconds())
	return max(time.Duration(seconds*float64(time.Second)), time.Millisecond)
}
