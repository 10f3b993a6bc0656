// Package textsearch finds text that a person has copied from a page or a terminal.
//
// What is shown differs from what is stored: JSON is indented, a browser turns line breaks and runs of spaces into one
// space, encoders write "é" as "\u00e9", and terminals show control characters as escapes. A [Pattern] ignores these
// differences and no others. Case matters, and a space within a JSON string is not ignored.
package textsearch

import (
	"bytes"
	"slices"
)

// Pattern is a sought text. It reuses a buffer, so it is not safe for concurrent use.
type Pattern struct {
	sought []byte
	// word is a part of the text that every match has, unless the document has escapes.
	word []byte
	// folded and unescaped are the forms that are sought in plain text.
	folded, unescaped []byte
	// written and decoded are the forms that are sought in JSON, with its escapes kept and decoded.
	written, decoded [][]byte
	buffer           []byte
}

// New returns the pattern of a text. An empty text is found everywhere.
func New(sought []byte) *Pattern {
	p := &Pattern{sought: sought, folded: appendFolded(nil, sought), unescaped: unescape(sought)}
	if !hasEscape(sought) {
		p.word = longestWord(sought)
	}
	if slices.Contains(sought, boundary) {
		return p // not a part of any JSON
	}

	// The text can begin anywhere in a document, or be the decoded value of a string.
	for _, start := range []position{betweenTokens, inString, inEscape} {
		p.written = addForm(p.written, appendTokens(nil, sought, start, keepEscapes))
		p.decoded = addForm(p.decoded, appendTokens(nil, sought, start, decodeEscapes))
	}
	p.decoded = addForm(p.decoded, appendStringBytes(nil, sought...))
	return p
}

// addForm leaves out a form that would match every document.
func addForm(forms [][]byte, form []byte) [][]byte {
	isKnown := slices.ContainsFunc(forms, func(other []byte) bool { return bytes.Equal(other, form) })
	if isKnown || bytes.Equal(form, []byte{boundary}) {
		return forms
	}
	return append(forms, form)
}

func hasEscape(text []byte) bool { return bytes.IndexByte(text, '\\') >= 0 }

func longestWord(text []byte) (longest []byte) {
	isBetweenWords := func(r rune) bool { return r < 0x80 && (isSpace(byte(r)) || isPunctuation(byte(r))) }
	for word := range bytes.FieldsFuncSeq(text, isBetweenWords) {
		if len(word) > len(longest) {
			longest = word
		}
	}
	return longest
}

// InBytes reports whether binary data has exactly the sought bytes.
func (p *Pattern) InBytes(data []byte) bool { return bytes.Contains(data, p.sought) }

// InText reports whether plain text has the pattern. All runs of white space are equal, and an escape in the pattern
// also matches its character.
func (p *Pattern) InText(text []byte) bool {
	if !bytes.Contains(text, p.word) {
		return false
	}
	if p.InBytes(text) || bytes.Contains(text, p.unescaped) {
		return true
	}

	// A selection often includes the space around a text.
	p.buffer = appendFolded(append(p.buffer[:0], ' '), text)
	p.buffer = appendStringBytes(p.buffer, ' ')
	return string(p.folded) != " " && bytes.Contains(p.buffer, p.folded)
}

// InJSON reports whether a document has the pattern in any layout, and with any spelling of its strings.
func (p *Pattern) InJSON(document []byte) bool {
	if p.InBytes(document) {
		return true
	}
	if hasEscape(document) {
		return p.hasForm(document, keepEscapes, p.written) || p.hasForm(document, decodeEscapes, p.decoded)
	}
	return bytes.Contains(document, p.word) && p.hasForm(document, decodeEscapes, p.decoded)
}

func (p *Pattern) hasForm(document []byte, mode escapeMode, forms [][]byte) bool {
	p.buffer = appendBoundary(p.buffer[:0])
	p.buffer = appendTokens(p.buffer, document, betweenTokens, mode)
	p.buffer = appendBoundary(p.buffer)
	return slices.ContainsFunc(forms, func(form []byte) bool { return bytes.Contains(p.buffer, form) })
}
