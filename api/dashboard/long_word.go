package dashboard

import (
	"strings"
	"unicode/utf8"
)

// longWordRunes is the length above which a word may wrap, such as the name of a task or a queue.
const longWordRunes = 24

// HasLongWord reports whether a plain cell would push other columns out of view, unless it wraps inside a word.
func (c cell) HasLongWord() bool {
	if c.Class != "" {
		return false
	}

	for word := range strings.FieldsSeq(c.Text) {
		if utf8.RuneCountInString(word) > longWordRunes {
			return true
		}
	}
	return false
}
