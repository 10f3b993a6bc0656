package yamlfile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"waggle/internal/lib/spelling"
)

const (
	// MaxErrors is how many errors of a file are listed. One more tells how many are left.
	MaxErrors = 100
	// maxPathRunes and maxCauseRunes bound the parts of an error that can hold the user's text.
	maxPathRunes, maxCauseRunes = 200, 1000
)

// Error is one mistake in a file.
type Error struct {
	// File is the file's name. It is empty for text that was not read from a file.
	File string
	// Line counts from 1. For a missing key, it is the line of the mapping that lacks it.
	Line int
	// Path names a key, such as sources.orders.queue. It is empty for a syntax error.
	Path string
	// Cause never holds a secret.
	Cause string
}

// Error returns FILE:LINE: path: cause, as one line without control characters.
func (e *Error) Error() string {
	text := spelling.Clip(e.Cause, maxCauseRunes)
	if e.Path != "" {
		text = spelling.Clip(e.Path, maxPathRunes) + ": " + text
	}
	if e.File != "" {
		text = fmt.Sprintf("%s:%d: %s", e.File, e.Line, text)
	}
	return printable(text)
}

// printable escapes the characters that a terminal would obey or hide.
func printable(text string) string {
	var out strings.Builder
	for _, r := range text {
		if strconv.IsPrint(r) {
			out.WriteRune(r)
		} else {
			out.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return out.String()
}

// FirstByLine returns the first errors or warnings by line. kind names them.
func FirstByLine(all []*Error, kind string) []error {
	slices.SortFunc(all, func(a, b *Error) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Path, b.Path), cmp.Compare(a.Cause, b.Cause))
	})
	distinct := slices.CompactFunc(all, func(a, b *Error) bool { return *a == *b })

	var errs []error
	for i, err := range distinct {
		if i == MaxErrors {
			cause := fmt.Sprintf("too many %s; %d more from this line on are not shown", kind, len(distinct)-i)
			return append(errs, &Error{Line: err.Line, Cause: cause})
		}
		errs = append(errs, err)
	}
	return errs
}

// InFile adds a file's name to the errors in its text.
func InFile(name string, errs []error) []error {
	for _, err := range errs {
		if located, ok := errors.AsType[*Error](err); ok {
			located.File = name
		}
	}
	return errs
}
