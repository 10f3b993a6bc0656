package dashboard

import (
	"strings"

	"waggle/internal/lib/readable"
)

// phrase is a part of a sentence.
type phrase struct {
	Text   string
	IsCode bool
}

// phrases splits a sentence at its backticks, unless one has no partner.
func phrases(sentence string) (all []phrase) {
	if strings.Count(sentence, "`")%2 == 1 {
		return []phrase{{Text: sentence}}
	}
	for i, part := range strings.Split(sentence, "`") {
		all = append(all, phrase{Text: part, IsCode: i%2 == 1})
	}
	return all
}

// prose is text that the broker has written, with its commands shown as code.
func prose(s string) cell { return cell{Text: text(s).Text, Prose: true} }

// errorLine shortens a handler's error for a list.
func errorLine(s string) string { return visible(shorten(readable.Headline(s), 200)) }

// errorTrace shows a handler's error with the lines of its stack trace.
func errorTrace(s string) cell {
	trace := text(visible(s))
	if strings.Contains(s, "\n") {
		trace.Class = "mono trace"
	}
	return trace
}
