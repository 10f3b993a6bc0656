package show

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
)

// ControlsTerminal reports whether r can move the cursor, start an escape sequence or reorder text.
func ControlsTerminal(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// EscapeControls escapes control characters other than newline and tab, and replaces invalid UTF-8.
// It uses JSON escapes, so encoded JSON keeps its value.
func EscapeControls(text string) string {
	var out strings.Builder
	out.Grow(len(text))
	for _, r := range text {
		switch {
		case r == '\n' || r == '\t' || !ControlsTerminal(r):
			out.WriteRune(r)
		case r == '\r':
			out.WriteString(`\r`)
		default:
			fmt.Fprintf(&out, `\u%04x`, r)
		}
	}
	return out.String()
}

var layoutEscapes = strings.NewReplacer("\n", `\n`, "\t", `\t`)

// EscapeValue also escapes newline and tab, so that a value stays in its row and column.
func EscapeValue(text string) string { return layoutEscapes.Replace(EscapeControls(text)) }

var plainWord = regexp.MustCompile(`^[-a-zA-Z0-9_./:=,@+%]+$`)

// ShellWord quotes text for a POSIX shell where it needs to be.
func ShellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	if EscapeValue(text) != text {
		return dollarQuote(text)
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// dollarQuote quotes text as $'...', which lets a suggested command name control characters without containing them.
func dollarQuote(text string) string {
	out := []byte("$'")
	for _, b := range []byte(text) {
		if b < ' ' || b > '~' || b == '\'' || b == '\\' {
			out = fmt.Appendf(out, `\%03o`, b)
		} else {
			out = append(out, b)
		}
	}
	return string(out) + "'"
}
