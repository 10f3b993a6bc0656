package cli

import (
	"fmt"
	"io"
	"os"

	"waggle/cli/internal/show"

	"golang.org/x/term"
)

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
	_, _ = fmt.Fprint(state, show.EscapeValue(fmt.Sprintf(fmt.FormatString(state, verb), a.value)))
}

// escapingWriter applies show.EscapeControls to logs and other preformatted text. A write must not split a character.
type escapingWriter struct{ w io.Writer }

func (e escapingWriter) Write(data []byte) (int, error) {
	if _, err := io.WriteString(e.w, show.EscapeControls(string(data))); err != nil {
		return 0, err
	}
	return len(data), nil
}

func writesToTerminal(w io.Writer) bool {
	file, ok := w.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}
