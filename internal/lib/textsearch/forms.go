package textsearch

import (
	"bytes"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// boundary stands wherever JSON allows white space. UTF-8 has no such byte, so it never matches within a string.
const boundary byte = 0xff

// position is where in a JSON document a byte is.
type position int

const (
	betweenTokens position = iota
	inString
	// inEscape is directly after a backslash.
	inEscape
)

// escapeMode says what becomes of the escapes in strings.
type escapeMode int

const (
	keepEscapes escapeMode = iota
	decodeEscapes
)

func isSpace(c byte) bool { return c == ' ' || c == '\n' || c == '\t' || c == '\r' }

func isPunctuation(c byte) bool {
	return c == '{' || c == '}' || c == '[' || c == ']' || c == ',' || c == ':'
}

// appendTokens appends any part of a JSON document, with one boundary between its tokens whatever their layout.
func appendTokens(dst, part []byte, at position, mode escapeMode) []byte {
	for i := 0; i < len(part); i++ {
		switch c := part[i]; {
		case at == betweenTokens && isSpace(c):
			dst = appendBoundary(dst)
		case at == betweenTokens && isPunctuation(c):
			dst = append(appendBoundary(dst), c, boundary)
		case at == betweenTokens && c == '"':
			dst = append(appendBoundary(dst), c)
			at = inString
		case at == betweenTokens:
			dst = append(dst, c)
		case at == inString && c == '"':
			dst = append(dst, c, boundary)
			at = betweenTokens
		case at == inString && c == '\\' && mode == decodeEscapes:
			r, size := decodeEscape(part[i:])
			var encoded [utf8.UTFMax]byte
			dst = appendStringBytes(dst, utf8.AppendRune(encoded[:0], r)...)
			i += size - 1
		case at == inString && c == '\\':
			dst = append(dst, c)
			at = inEscape
		default:
			dst = appendStringBytes(dst, c)
			at = inString
		}
	}
	return dst
}

func endsWith(text []byte, c byte) bool { return len(text) > 0 && text[len(text)-1] == c }

func appendBoundary(dst []byte) []byte {
	if endsWith(dst, boundary) {
		return dst
	}
	return append(dst, boundary)
}

// appendStringBytes appends the content of a string, with one space for each run of them.
func appendStringBytes(dst []byte, content ...byte) []byte {
	for _, c := range content {
		if c != ' ' || !endsWith(dst, ' ') {
			dst = append(dst, c)
		}
	}
	return dst
}

// appendFolded appends plain text, with one space for each run of white space.
func appendFolded(dst, text []byte) []byte {
	for _, c := range text {
		if isSpace(c) {
			c = ' '
		}
		dst = appendStringBytes(dst, c)
	}
	return dst
}

// unescape decodes the JSON escapes in a text.
func unescape(text []byte) (decoded []byte) {
	for {
		at := bytes.IndexByte(text, '\\')
		if at < 0 {
			return append(decoded, text...)
		}

		r, size := decodeEscape(text[at:])
		decoded = append(decoded, text[:at]...)
		decoded = utf8.AppendRune(decoded, r)
		text = text[at+size:]
	}
}

// decodeEscape reads the escape with which a text begins. A backslash that begins none stands for itself.
func decodeEscape(text []byte) (r rune, size int) {
	const letters, characters = `"\/bfnrt`, "\"\\/\b\f\n\r\t"
	if len(text) > 1 {
		if at := strings.IndexByte(letters, text[1]); at >= 0 {
			return rune(characters[at]), 2
		}
	}

	first, found := codeUnit(text)
	if !found {
		return '\\', 1
	}
	second, _ := codeUnit(text[codeUnitSize:])
	if pair := utf16.DecodeRune(first, second); pair != utf8.RuneError {
		return pair, 2 * codeUnitSize
	}
	return first, codeUnitSize
}

const codeUnitSize = len(`\u0000`)

// codeUnit reads an escape of UTF-16 at the beginning of a text.
func codeUnit(text []byte) (unit rune, found bool) {
	if len(text) < codeUnitSize || !bytes.HasPrefix(text, []byte(`\u`)) {
		return 0, false
	}
	value, err := strconv.ParseUint(string(text[2:codeUnitSize]), 16, 16)
	return rune(value), err == nil
}
