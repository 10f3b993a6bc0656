package recordfile

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"strings"
)

// sampleRows is how many rows decide the delimiter and the header.
const sampleRows = 50

// tableShape is the layout of a table with one delimiter.
type tableShape struct {
	delimiter rune
	// rows is the number of sampled rows with the most common width, or 0 for a table of one column.
	rows, width int
	// headerLine is the line of the column names. Titles and comments may precede it.
	headerLine int
	// padded means that a space follows each delimiter.
	padded bool
	// unquoted means TSV with quotes as ordinary characters.
	unquoted bool
}

func (s tableShape) reader(in io.Reader) *csv.Reader {
	r := csv.NewReader(in)
	r.Comma, r.FieldsPerRecord, r.TrimLeadingSpace = s.delimiter, -1, s.padded
	r.LazyQuotes = s.unquoted
	return r
}

// sniffTable chooses the delimiter that gives the most rows of one width.
func sniffTable(sample []byte, format Format) (best tableShape, err error) {
	candidates := ",;\t|"
	if format == TSV {
		candidates = "\t"
	}
	if rest, declared := bytes.CutPrefix(sample, []byte("sep=")); declared && len(rest) > 0 {
		best = measure(sample, rune(rest[0]))
		best.headerLine = max(best.headerLine, 2)
		return best, nil
	}
	for i, delimiter := range candidates {
		switch s := measure(sample, delimiter); {
		case i == 0, s.rows > best.rows, s.rows == best.rows && s.width > best.width:
			best, err = s, nil
		case s.rows > 0 && s.rows == best.rows && s.width == best.width:
			err = fmt.Errorf("both %q and %q could be the delimiter; add a first line such as sep=%c", best.delimiter, delimiter, delimiter)
		}
	}
	return best, err
}

func measure(sample []byte, delimiter rune) tableShape {
	type row struct {
		line  int
		cells []string
	}
	s := tableShape{delimiter: delimiter, padded: delimiter != '\t'}
	if delimiter == '\t' {
		_, err := s.reader(bytes.NewReader(sample)).ReadAll()
		s.unquoted = errors.Is(err, csv.ErrBareQuote)
	}
	var rows []row
	counts, mostFilled := map[int]int{}, 0
	for r, n := s.reader(bytes.NewReader(sample)), 0; n < sampleRows; n++ {
		cells, err := r.Read()
		if err != nil || filled(cells) == 0 {
			continue
		}
		line, _ := r.FieldPos(0)
		rows, mostFilled = append(rows, row{line, cells}), max(mostFilled, filled(cells))
		if counts[len(cells)]++; len(cells) > 1 && counts[len(cells)] > s.rows {
			s.rows, s.width = counts[len(cells)], len(cells)
		}
	}
	if s.padded = false; s.rows == 0 || counts[1] > s.rows+1 { // a few delimiters inside the values of one column
		return tableShape{delimiter: delimiter}
	}
	for _, r := range rows {
		title := mostFilled > 1 && filled(r.cells[1:]) == 0 || len(r.cells) != s.width && strings.HasPrefix(r.cells[0], "#")
		if !title {
			line := bytes.SplitN(sample, []byte("\n"), r.line+1)[r.line-1]
			s.headerLine, s.padded = r.line, delimiter != '\t' && bytes.Count(line, []byte(string(delimiter)+" ")) >= s.width-1
			break
		}
	}
	return s
}

// filled counts the cells that are not blank.
func filled(cells []string) (n int) {
	for _, cell := range cells {
		if strings.TrimSpace(cell) != "" {
			n++
		}
	}
	return n
}
