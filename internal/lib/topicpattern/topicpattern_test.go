package topicpattern_test

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/lib/topicpattern"
)

func matchesAsRegexp(pattern, topic string) bool {
	wildcards := strings.NewReplacer(`\*\*`, `.*`, `\*`, `[^.]*`)
	return regexp.MustCompile(`(?s)^` + wildcards.Replace(regexp.QuoteMeta(pattern)) + `$`).MatchString(topic)
}

func TestSetAgreesWithRegularExpressions(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	text := func(parts ...string) (text string) {
		for range random.IntN(7) {
			text += parts[random.IntN(len(parts))]
		}
		return text
	}

	matches := 0
	for range 2000 {
		// The first pattern moves the others across the boundary of a block.
		patterns := []string{strings.Repeat("x", 50+random.IntN(20))}
		topic := text("a", "b", ".", "é")

		want := false
		for range 3 {
			pattern := text("a", "b", ".", "é", "*", "**")
			patterns = append(patterns, pattern)
			want = want || matchesAsRegexp(pattern, topic)
		}

		require.Equal(t, want, topicpattern.Compile(patterns...).MatchString(topic), "%q on %q", patterns, topic)
		if want {
			matches++
		}
	}
	require.InDelta(t, 1000, matches, 800)
}

func FuzzMatch(f *testing.F) {
	f.Add("order.*.**", "order.paid.eu.west")
	f.Fuzz(func(t *testing.T, pattern, topic string) {
		pattern, topic = strings.ToValidUTF8(pattern, ""), strings.ToValidUTF8(topic, "")
		require.Equal(t, matchesAsRegexp(pattern, topic), topicpattern.Compile(pattern).MatchString(topic))
	})
}
