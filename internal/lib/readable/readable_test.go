package readable

import (
	"cmp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestDurationOmitsUnitsThatAreZero(t *testing.T) {
	for want, d := range map[string]time.Duration{
		"0s": 0, "1.5s": 1500 * time.Millisecond, "1m": time.Minute, "1h": time.Hour, "-1m30s": -90 * time.Second,
		"1h5s": time.Hour + 5*time.Second, "2d30m": 48*time.Hour + 30*time.Minute,
	} {
		require.Equal(t, want, Duration(d))
	}
}

func TestCompareOrdersNumbersByValue(t *testing.T) {
	names := []string{"", "-", "0", "01", "1", "2", "10", "99999999999999999999", "Default", "p", "p2", "p2a", "p10"}
	for i, a := range names {
		for j, b := range names {
			require.Equal(t, cmp.Compare(i, j), Compare(a, b), "%q and %q", a, b)
		}
	}
}

func TestHeadlineKeepsTheCause(t *testing.T) {
	require.Equal(t, "KeyError: a", Headline("KeyError: a\r\n  at resize"))
	for text, want := range map[string]string{
		"":       "",
		"plain":  "plain",
		"\nlate": "late",

		"Error: \n    at resize (a.js:1:2)":                        "Error:",
		"HTTPError: {\n  \"code\": 7\n}\n  File \"a.py\", line 1":  `HTTPError: { "code": 7 }`,
		"error: invalid:\nno photo\nmain.resize\n\t/app/a.go:12":   "error: invalid: no photo",
		"panic: [\n1]\ngoroutine 7 [running]:\nf()\n\ta.go:1 +0x5": "panic: [ 1]",
		"Traceback:\n  File \"a.py\", line 1\n    f()\nKeyError":   "Traceback: KeyError",
	} {
		require.Equal(t, want, Headline(text))
	}
}
