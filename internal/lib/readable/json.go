package readable

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
)

// escapeLength is that of an escape such as \u0026.
const escapeLength = 6

// JSON writes out the printable characters that encoders escape, such as "&" and "é". The value of a valid document
// does not change. Quotes, backslashes, and characters that are not drawn stay escaped.
func JSON(text string) string {
	if !strings.Contains(text, `\u`) {
		return text
	}

	var out strings.Builder
	for {
		at := strings.IndexByte(text, '\\')
		if at < 0 {
			return out.String() + text
		}
		out.WriteString(text[:at])
		text = text[at:]

		r, length := unescape(text)
		if length > 0 && unicode.IsPrint(r) && r != '"' && r != '\\' {
			out.WriteRune(r)
		} else {
			length = min(len(`\\`), len(text)) // an escaped backslash begins no further escape
			out.WriteString(text[:length])
		}
		text = text[length:]
	}
}

// unescape decodes the \u escape or the surrogate pair at the start of text. The length is 0 if there is none.
func unescape(text string) (r rune, length int) {
	first, found := codeUnit(text)
	if !found {
		return 0, 0
	}
	if !utf16.IsSurrogate(first) {
		return first, escapeLength
	}

	second, _ := codeUnit(text[escapeLength:])
	r = utf16.DecodeRune(first, second)
	if r == unicode.ReplacementChar {
		return 0, 0
	}
	return r, 2 * escapeLength
}

func codeUnit(text string) (unit rune, found bool) {
	if len(text) < escapeLength || !strings.HasPrefix(text, `\u`) {
		return 0, false
	}

	value, err := strconv.ParseUint(text[2:escapeLength], 16, 16)
	return rune(value), err == nil
}
