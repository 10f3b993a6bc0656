package connector

import (
	"bytes"
	"encoding/json"
	"iter"

	"github.com/theory/jsonpath/spec"

	"waggle/internal/lib/jsonscan"
)

// Document is one JSON value with valid syntax, or nil. It is searched in place, because decoding it could take 50
// times its size.
type Document []byte

// DocumentOf returns the JSON value with which a body begins, or nil. It takes what encoding/json takes, so that a
// source with payloads: any also finds its keys in JSON Lines, or in JSON that is not UTF-8.
func DocumentOf(body []byte) Document {
	if jsonscan.Check(body) == nil {
		return bytes.TrimSpace(body)
	}

	var first json.RawMessage
	if json.NewDecoder(bytes.NewReader(body)).Decode(&first) != nil {
		return nil
	}
	return Document(first)
}

// Member returns an object's member, or nil. If the name is repeated, the last one counts.
func (d Document) Member(name string) Document {
	var found Document
	for quoted, value := range d.children('{') {
		if quoted.isString(name) {
			found = value
		}
	}
	return found
}

// Unquote returns the text of a string, and "" for any other value.
func (d Document) Unquote() string {
	var text string
	if len(d) > 0 && d[0] == '"' {
		_ = json.Unmarshal(d, &text) // the syntax is valid
	}
	return text
}

// isString reports whether d, which is a string, has that text. It allocates only for an unusual string.
func (d Document) isString(text string) bool {
	inner := d[1 : len(d)-1]
	if bytes.IndexByte(inner, '\\') >= 0 || jsonscan.FirstInvalid(inner) < len(inner) {
		return d.Unquote() == text
	}
	return string(inner) == text
}

// child returns the value that a name or an index selects, or nil.
func (d Document) child(selector spec.Selector) Document {
	switch selector := selector.(type) {
	case spec.Name:
		return d.Member(string(selector))
	case spec.Index:
		return d.element(int(selector))
	}
	return nil
}

// element returns an array's element, or nil. A negative index counts from the end.
func (d Document) element(index int) Document {
	if index < 0 {
		for range d.children('[') {
			index++
		}
	}

	for _, value := range d.children('[') {
		if index == 0 {
			return value
		}
		index--
	}
	return nil
}

// children yields the names and values in d, if it begins with the bracket. The elements of an array have no names.
func (d Document) children(bracket byte) iter.Seq2[Document, Document] {
	return func(yield func(name, value Document) bool) {
		if len(d) == 0 || d[0] != bracket {
			return
		}

		// Each round begins after the bracket or a comma.
		for i := jsonscan.SkipSpace(d, 1); i < len(d)-1; {
			var name, value Document
			value, i = d.next(i)
			if bracket == '{' {
				name = value
				value, i = d.next(i)
			}
			if !yield(name, value) {
				return
			}
		}
	}
}

// next returns the name or value that begins at start within an array or object, and where the following one begins.
// jsonscan.SkipValue would refuse some of what DocumentOf takes.
func (d Document) next(start int) (value Document, following int) {
	depth, inString := 0, false
	for i := start; ; i++ {
		switch c := d[i]; {
		case inString && c == '\\':
			i++
		case c == '"':
			inString = !inString
		case inString:
		case c == '[' || c == '{':
			depth++
		case depth == 0 && (c == ',' || c == ':' || c == ']' || c == '}'):
			return bytes.TrimSpace(d[start:i]), jsonscan.SkipSpace(d, i+1)
		case c == ']' || c == '}':
			depth--
		}
	}
}
