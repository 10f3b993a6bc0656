package filter

import (
	"fmt"
	"unicode/utf8"
)

// Error describes an invalid topic pattern or expression.
type Error struct {
	// Setting is "topics" or "filter".
	Setting string
	// Position counts from 1: the character of the expression, or the pattern in the list of topics.
	Position int
	// Reason says what is wrong, and how to correct it if that is known.
	Reason string
}

// Error implements the error interface.
func (e *Error) Error() string {
	return fmt.Sprintf("invalid %s at position %d: %s", e.Setting, e.Position, e.Reason)
}

// errorAt returns an error for a byte offset of the expression.
func errorAt(expression string, offset int, reason string) *Error {
	before := expression[:min(max(offset, 0), len(expression))]
	return &Error{Setting: "filter", Position: utf8.RuneCountInString(before) + 1, Reason: reason}
}
