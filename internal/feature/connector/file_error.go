package connector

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
	// maxErrors is how many errors of a file are listed. One more tells how many are left.
	maxErrors = 100
	// maxPathRunes and maxCauseRunes bound the parts of an error that can hold the user's text.
	maxPathRunes, maxCauseRunes = 200, 1000
)

// FileError is one mistake in a connectors file.
type FileError struct {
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
func (e *FileError) Error() string {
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

// keyPath removes the dot with which the decoder's paths begin.
func keyPath(path string) string { return strings.TrimPrefix(path, ".") }

// parentOf returns the path of the mapping or list that holds a key. That of a top-level key is empty.
func parentOf(path string) string { return path[:max(strings.LastIndexAny(path, ".["), 0)] }

// fail reports an error at a key's line.
func (d *decoder) fail(path, format string, args ...any) {
	d.failAt(d.lineOf(path), path, format, args...)
}

// lineOf returns a key's line. If the file does not have the key, it takes the nearest key above it.
func (d *decoder) lineOf(path string) int {
	located := keyPath(path)
	for located != "" && d.lines[located] == 0 {
		located = parentOf(located)
	}
	return max(d.lines[located], 1)
}

func (d *decoder) failAt(line int, path, format string, args ...any) {
	path = keyPath(path)
	if d.exhausted || d.decoded && d.followsFromDecoding(path) {
		return
	}

	if !d.decoded {
		d.markIncomplete(path)
	}

	cause := fmt.Sprintf(format, args...)
	d.errs = append(d.errs, &FileError{Line: line, Path: cmp.Or(path, "top level"), Cause: cause})
}

// markIncomplete notes that a value, and so everything that holds it, could not be decoded in full.
func (d *decoder) markIncomplete(path string) {
	for ; path != ""; path = parentOf(path) {
		d.incomplete[path] = true
	}
}

// markUnreadable notes that the keys of a mapping cannot be judged, for example because its type is wrong.
func (d *decoder) markUnreadable(path string) { d.unreadable[keyPath(path)] = true }

// followsFromDecoding reports whether a check that fails for a key may only have seen the result of an earlier error.
func (d *decoder) followsFromDecoding(path string) bool {
	if _, isConnector := d.digests[path]; d.incomplete[path] && !isConnector {
		return true
	}

	for ; path != ""; path = parentOf(path) {
		if d.unreadable[path] {
			return true
		}
	}
	return false
}

// firstByLine returns the first errors or warnings by line. kind names them.
func firstByLine(all []*FileError, kind string) []error {
	slices.SortFunc(all, func(a, b *FileError) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Path, b.Path), cmp.Compare(a.Cause, b.Cause))
	})
	distinct := slices.CompactFunc(all, func(a, b *FileError) bool { return *a == *b })

	var errs []error
	for i, err := range distinct {
		if i == maxErrors {
			cause := fmt.Sprintf("too many %s; %d more from this line on are not shown", kind, len(distinct)-i)
			return append(errs, &FileError{Line: err.Line, Cause: cause})
		}
		errs = append(errs, err)
	}
	return errs
}

// inFile adds a file's name to the errors in its text.
func inFile(name string, errs []error) []error {
	for _, err := range errs {
		if located, ok := errors.AsType[*FileError](err); ok {
			located.File = name
		}
	}
	return errs
}
