package filter

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Printing a parsed pattern visits every cased character of each class. That took seconds for a pattern of 1,900 dots.
func TestARegexpIsCompiledFromItsText(t *testing.T) {
	t.Parallel()
	compiled, _, err := compileRegexp(`a|\d.`, true)
	require.NoError(t, err)
	require.Equal(t, `\A(?:a|\d[^\n\r])\z`, compiled.String())
}

func TestAPatternCannotLeaveItsAnchors(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ pattern, matches, differs string }{
		{`a|b`, "b", "ab"},
		{`(?m)a`, "a", "a\nb"},
		{`\Qa.`, "a.", "a.b"},
		{`\Qa\`, `a\`, "a"},
		{`\Qa\E.`, "ab", "a"},
	} {
		compiled, _, err := compileRegexp(c.pattern, true)
		require.NoError(t, err, c.pattern)
		require.True(t, compiled.MatchString(c.matches), c.pattern)
		require.False(t, compiled.MatchString(c.differs), c.pattern)
	}

	_, _, err := compileRegexp(`a)|(b`, true)
	require.Error(t, err)
}
