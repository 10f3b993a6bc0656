package topicpattern

import (
	"encoding/json"
	"fmt"
	"strings"
)

// List is a group's patterns as a comparable value. Its JSON form is an array of strings, and its zero value is empty.
type List struct {
	// lines has one pattern per line. A group's patterns are not empty and have no control characters.
	lines string
}

// NewList returns the list of the patterns.
func NewList(patterns ...string) List { return List{lines: strings.Join(patterns, "\n")} }

// Patterns returns a new slice, which is never nil.
func (l List) Patterns() []string {
	if l.IsZero() {
		return []string{}
	}
	return strings.Split(l.lines, "\n")
}

// IsZero reports whether the list is empty.
func (l List) IsZero() bool { return l.lines == "" }

// String separates the patterns with commas.
func (l List) String() string { return strings.ReplaceAll(l.lines, "\n", ",") }

// MarshalJSON implements json.Marshaler.
func (l List) MarshalJSON() ([]byte, error) { return json.Marshal(l.Patterns()) }

// UnmarshalJSON implements json.Unmarshaler.
func (l *List) UnmarshalJSON(data []byte) error {
	var patterns []string
	if err := json.Unmarshal(data, &patterns); err != nil {
		return err
	}

	*l = NewList(patterns...)
	return nil
}

// Scan implements sql.Scanner for the text of a JSON array, or null.
func (l *List) Scan(source any) error {
	switch text := source.(type) {
	case nil:
		*l = List{}
		return nil
	case string:
		return l.UnmarshalJSON([]byte(text))
	}
	return fmt.Errorf("cannot read topic patterns from %T", source)
}
