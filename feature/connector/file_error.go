package connector

import (
	"cmp"
	"fmt"
	"strings"

	"waggle/internal/lib/yamlfile"
)

// FileError is one mistake in a connectors file.
type FileError = yamlfile.Error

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
