// Package recordfile reads JSON Lines, JSON arrays, concatenated JSON values, CSV and TSV as a sequence of JSON records.
// It detects compression, encoding and format from the start of the input. Memory is bounded by the record size limit, and a record
// is returned as soon as it is complete.
package recordfile

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"waggle/internal/lib/textfile"
)

// Format is a way of dividing input into records.
type Format string

// The formats. JSON means Array if the input begins with a bracket, and Values otherwise.
const (
	Auto   Format = "auto"
	Lines  Format = "jsonl"
	JSON   Format = "json"
	Array  Format = "array"
	Values Format = "values"
	CSV    Format = "csv"
	TSV    Format = "tsv"
	// Raw makes the whole input one record of any bytes. It is never detected.
	Raw Format = "raw"
)

// Options describe the input. Only MaxRecord is required.
type Options struct {
	// Name is the file name, whose extension helps detection. It is empty for a stream.
	Name   string
	Format Format
	// Encoding is a WHATWG label such as "windows-1251".
	Encoding string
	// MaxRecord is the size limit of a record in bytes.
	MaxRecord int
	// Note receives assumptions that the user should know of.
	Note func(text string)
}

// Record is one JSON value, or the reason why this part of the input is not one.
type Record struct {
	// Number counts from 1: lines in Lines, CSV and TSV, values otherwise.
	Number int64
	// Text belongs to the caller. It is empty for a blank line.
	Text    []byte
	Refused error
}

// Reader returns the records of one input.
type Reader struct {
	// Format is never Auto or JSON.
	Format Format
	next   func() (Record, error)
}

// Next returns io.EOF after the last record. No record follows any other error either.
func (r *Reader) Next() (Record, error) { return r.next() }

// Unit names what Record.Number counts.
func (r *Reader) Unit() string {
	if r.Format == Raw {
		return "input"
	}
	if r.Format == Array || r.Format == Values {
		return "value"
	}
	return "line"
}

// Open reads as much of the input as detection needs.
func Open(input io.Reader, o Options) (*Reader, error) {
	if o.Note == nil {
		o.Note = func(string) {}
	}
	if o.Format == Raw {
		return &Reader{Format: Raw, next: (&rawReader{in: input, max: o.MaxRecord}).next}, nil
	}

	text, err := decode(input, o.Encoding)
	if err != nil {
		return nil, err
	}
	in := bufio.NewReaderSize(&textfile.Sticky{R: text}, sampleBytes)
	r := &Reader{}
	if r.Format, err = detect(in, o); err != nil {
		return nil, err
	}
	switch r.Format {
	case Lines:
		r.next = (&lineReader{in: in, max: o.MaxRecord}).next
	case Array, Values:
		r.next = newValueReader(in, r.Format == Array, o.MaxRecord).next
	default:
		table, err := openTable(in, r.Format, o)
		if err != nil {
			return nil, err
		}
		r.next = table.next
	}
	return r, nil
}

func tooLong(limit int) error { return fmt.Errorf("longer than --max-line %d bytes", limit) }

var errOverBudget = errors.New("record is much longer than --max-line; raise the limit, or look for an unclosed quote or bracket")

// budgetReader stops a parser from buffering an endless record.
type budgetReader struct {
	in   io.Reader
	left int
}

// allow starts a record. The slack covers indentation and the parser's read-ahead.
func (b *budgetReader) allow(maxRecord int) { b.left = 4*min(maxRecord, 1<<28) + 1<<16 }

func (b *budgetReader) Read(p []byte) (int, error) {
	if b.left == 0 {
		return 0, errOverBudget
	}
	n, err := b.in.Read(p[:min(len(p), b.left)])
	b.left -= n
	return n, err
}
