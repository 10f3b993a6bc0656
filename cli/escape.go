package cli

import (
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"

	"golang.org/x/term"
)

// controlsTerminal reports whether r can move the cursor, start an escape sequence or reorder text.
func controlsTerminal(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// escapeControls escapes control characters other than newline and tab, and replaces invalid UTF-8.
// It uses JSON escapes, so encoded JSON keeps its value.
func escapeControls(text string) string {
	var out strings.Builder
	out.Grow(len(text))
	for _, r := range text {
		switch {
		case r == '\n' || r == '\t' || !controlsTerminal(r):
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

// escapeValue also escapes newline and tab, so that a value stays in its row and column.
func escapeValue(text string) string { return layoutEscapes.Replace(escapeControls(text)) }

// printf is fmt.Fprintf with every argument escaped: only the format can start a new line.
func printf(w io.Writer, format string, args ...any) {
	escaped := make([]any, len(args))
	for i, arg := range args {
		escaped[i] = escapedArgument{arg}
	}
	fmt.Fprintf(w, format, escaped...)
}

type escapedArgument struct{ value any }

// Format implements fmt.Formatter.
func (a escapedArgument) Format(state fmt.State, verb rune) {
	fmt.Fprint(state, escapeValue(fmt.Sprintf(fmt.FormatString(state, verb), a.value)))
}

// escapingWriter applies escapeControls to logs and other preformatted text. A write must not split a character.
type escapingWriter struct{ w io.Writer }

func (e escapingWriter) Write(data []byte) (int, error) {
	if _, err := io.WriteString(e.w, escapeControls(string(data))); err != nil {
		return 0, err
	}
	return len(data), nil
}

func writesToTerminal(w io.Writer) bool {
	file, ok := w.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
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
