// Package jsonscan validates JSON without decoding it or allocating.
//
// A valid document has RFC 8259 syntax, is UTF-8 and is nested no deeper than MaxDepth. The scanner of the HTTP API is
// built on this package, so a payload is judged by the same rules however it reaches a broker.
package jsonscan

import (
	"fmt"
	"unicode/utf8"
)

// Error describes the first fault in a document.
type Error struct {
	// Offset is the position of the fault, in bytes.
	Offset int
	// Text says what is wrong.
	Text string
}

func (e *Error) Error() string { return fmt.Sprintf("%s at byte %d", e.Text, e.Offset) }

// Check returns an *Error unless data is exactly one valid JSON value.
func Check(data []byte) error {
	if !utf8.Valid(data) {
		return &Error{Offset: FirstInvalid(data), Text: "invalid UTF-8"}
	}

	start := SkipSpace(data, 0)
	if start == len(data) {
		return &Error{Offset: start, Text: "expected a value"}
	}
	end, text := SkipValue(data, start)
	if text != "" {
		return &Error{Offset: end, Text: text}
	}

	end = SkipSpace(data, end)
	if end < len(data) {
		return &Error{Offset: end, Text: "unexpected text after the value"}
	}
	return nil
}

// FirstInvalid returns the position of the first byte that is not valid UTF-8, or len(data).
func FirstInvalid(data []byte) int {
	for i := 0; i < len(data); {
		r, size := utf8.DecodeRune(data[i:])
		if r == utf8.RuneError && size == 1 {
			return i
		}
		i += size
	}
	return len(data)
}
