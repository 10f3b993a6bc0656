// Package argument reads the value by which a task is limited from a job's payload, and hides it from readers of the
// database.
package argument

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"

	"github.com/cespare/xxhash/v2"
)

var lenient = []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}

// canonical keeps integers as they are, because IDs can be too large for a float.
var canonical = []jsontext.Options{
	jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true),
	jsontext.CanonicalizeRawFloats(true), jsontext.ReorderRawObjects(true),
}

// Hash returns HashText for a member of a JSON object. If that is missing or the payload is no object, the value is
// the JSON text otherwise, or null if that is empty.
func Hash(payload []byte, name, otherwise string) uint64 {
	value := member(payload, name)
	if value == nil {
		value = jsontext.Value(cmp.Or(otherwise, "null"))
	}
	return HashText(Text(value))
}

// Text returns the same for all ways to write one valid JSON value, and for a number and its text. It may change the
// value's bytes.
func Text(value jsontext.Value) []byte {
	if value.Kind() == '"' {
		text, _ := jsontext.AppendUnquote(nil, bytes.TrimSpace(value)) // it replaces invalid UTF-8
		return text
	}
	_ = value.Format(canonical...)
	return value
}

// HashText returns the hash of what Text has returned. Hashes are stored, so neither function may change.
func HashText(text []byte) uint64 { return xxhash.Sum64(text) }

// member returns a copy of the last member with the name, as a worker's parser would, or nil.
func member(payload []byte, name string) (found jsontext.Value) {
	decoder := jsontext.NewDecoder(bytes.NewBuffer(payload), lenient...)
	if token, err := decoder.ReadToken(); err != nil || token.Kind() != '{' {
		return nil
	}

	for decoder.PeekKind() == '"' {
		token, err := decoder.ReadToken()
		if err != nil {
			return nil
		}
		matches := token.String() == name

		value, err := decoder.ReadValue()
		if err != nil {
			return nil
		}
		if matches {
			found = value.Clone()
		}
	}
	return found
}
