// Package docgen keeps the generated parts of the manual current. A test produces a part from the code, and fails if
// the page differs. Under `make docs`, it rewrites the page instead.
//
// A part lies between the lines "<!-- NAME:begin, written by: make docs -->" and "<!-- NAME:end -->".
package docgen

import (
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Text checks or rewrites the named part of a page.
func Text(t testing.TB, page, name, text string) {
	t.Helper()
	before, current, after := split(t, page, name)
	if os.Getenv("UPDATE_DOCS") == "" {
		assert.Equal(t, text, current, "%s is out of date: run `make docs`", page)
		return
	}

	require.NoError(t, os.WriteFile(page, []byte(before+text+after), 0o600))
}

// Table is Text for a table whose first columns are generated. The header and the further columns are written in the
// page, and a row keeps them as long as its first cell stays the same. Table returns the complete rows.
func Table(t testing.TB, page, name string, rows [][]string) [][]string {
	t.Helper()
	_, current, _ := split(t, page, name)
	lines := slices.Collect(strings.Lines(current))
	require.GreaterOrEqual(t, len(lines), 2, "%s: the table %s needs a header", page, name)

	written := map[string][]string{}
	for _, line := range lines[2:] {
		row := cells(line)
		written[row[0]] = row
	}

	var text strings.Builder
	var complete [][]string
	for _, generated := range rows {
		row := make([]string, len(cells(lines[0])))
		copy(row, written[generated[0]])
		copy(row, generated)
		complete = append(complete, row)
		text.WriteString(Row(row...))
	}

	Text(t, page, name, lines[0]+lines[1]+text.String())
	return complete
}

// Row formats a line of a table.
func Row(cells ...string) string {
	var line strings.Builder
	for _, cell := range cells {
		line.WriteString("| " + strings.ReplaceAll(cell, "|", `\|`) + " ")
	}
	return line.String() + "|\n"
}

// Code formats the names that are not empty as a list of inline code.
func Code(names ...string) string {
	var spans []string
	for _, name := range names {
		if name != "" {
			spans = append(spans, "`"+name+"`")
		}
	}
	return strings.Join(spans, ", ")
}

// Range finds the interval of integers that a validator accepts, given one of them.
func Range(valid int64, accepts func(int64) bool) string {
	bound := func(refused int64) int64 {
		accepted := valid
		for (refused-accepted)/2 != 0 {
			if middle := accepted + (refused-accepted)/2; accepts(middle) {
				accepted = middle
			} else {
				refused = middle
			}
		}
		return accepted
	}
	return fmt.Sprintf("%d to %d", bound(math.MinInt64/2), bound(math.MaxInt64/2))
}

func cells(line string) []string {
	row := strings.Split(strings.TrimSuffix(strings.TrimPrefix(line, "|"), " |\n"), " |")
	for i, cell := range row {
		row[i] = strings.ReplaceAll(strings.TrimSpace(cell), `\|`, "|")
	}
	return row
}

func split(t testing.TB, page, name string) (before, part, after string) {
	t.Helper()
	text, err := os.ReadFile(page)
	require.NoError(t, err)

	begin := "<!-- " + name + ":begin, written by: make docs -->\n"
	end := "<!-- " + name + ":end -->"
	before, rest, _ := strings.Cut(string(text), begin)
	part, after, found := strings.Cut(rest, end)
	require.True(t, found, "%s lacks the lines\n%s%s", page, begin, end)
	return before + begin, part, end + after
}
