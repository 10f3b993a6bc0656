package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"waggle/cli/internal/show"
	"waggle/internal/lib/readable"
)

// Output is the flag of every command that answers a question.
type Output struct {
	Output string `enum:"text,json" default:"text" help:"Output format: text or json."`
	JSON   bool   `name:"json" env:"-" help:"Short for --output json."`
}

// AfterApply implements kong's hook.
func (o *Output) AfterApply() error {
	if o.JSON {
		o.Output = "json"
	}
	return nil
}

// print writes v as indented JSON, or calls text.
func (o *Output) print(w io.Writer, v any, text func(io.Writer)) error {
	w = escapingWriter{w}
	if o.Output == "json" {
		return writeJSON(w, v, "  ")
	}
	checked := &checkedWriter{w: w}
	text(checked)
	if checked.err != nil {
		return fmt.Errorf("write output: %w", checked.err)
	}
	return nil
}

// checkedWriter remembers the first error, for those who do not look at it.
type checkedWriter struct {
	w   io.Writer
	err error
}

func (c *checkedWriter) Write(data []byte) (int, error) {
	if c.err != nil {
		return 0, c.err
	}
	n, err := c.w.Write(data)
	c.err = err
	return n, err
}

// writeJSON writes v and a newline, without the escapes that are meant for HTML.
func writeJSON(w io.Writer, v any, indent string) error {
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", indent)
	if err := encoder.Encode(v); err != nil {
		return fmt.Errorf("write output: %w", err)
	}
	return nil
}

// table writes rows in aligned columns; the first row is the heading.
func table(w io.Writer, rows [][]string) {
	columns := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	for _, row := range rows {
		cells := make([]string, len(row))
		for i, cell := range row {
			cells[i] = show.EscapeValue(cell)
		}
		fmt.Fprintln(columns, strings.Join(cells, "\t"))
	}
	columns.Flush()
}

// sortRows orders rows by the names in one column, with their numbers by value.
func sortRows(rows [][]string, column int) {
	slices.SortStableFunc(rows, func(a, b []string) int { return readable.Compare(a[column], b[column]) })
}

// errorRows returns a field for a table of two columns, with a row for each line of a stack trace.
func errorRows(label, text string) (rows [][]string) {
	for line := range strings.Lines(strings.ReplaceAll(text, "\t", "    ")) {
		rows = append(rows, []string{label, strings.TrimRight(line, "\r\n")})
		label = ""
	}
	return rows
}

func number(n int64) string { return fmt.Sprintf("%d", n) }

// orEmpty makes a nil list print as [] instead of null.
func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}
