// Package topicpattern matches topics against the patterns of outbox routes and group filters. In a pattern, * stands
// for text without dots and ** for any text.
package topicpattern

import (
	"regexp"
	"strings"
)

// Header is the message header that carries a topic.
const Header = "waggle-topic"

var wildcards = strings.NewReplacer(`\*\*`, `.*`, `\*`, `[^.]*`)

// Compile returns a regular expression that accepts a topic if one of the patterns matches all of it.
func Compile(patterns ...string) *regexp.Regexp {
	alternatives := make([]string, len(patterns))
	for i, pattern := range patterns {
		quoted := regexp.QuoteMeta(strings.ToValidUTF8(pattern, ""))
		alternatives[i] = wildcards.Replace(quoted)
	}

	return regexp.MustCompile("^(?:" + strings.Join(alternatives, "|") + ")$")
}
