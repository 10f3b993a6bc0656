package recordfile

import (
	"fmt"
	"io"
	"math"
)

// rawReader returns its whole input as one record, without decompressing or decoding it.
type rawReader struct {
	in   io.Reader
	max  int
	done bool
}

func (r *rawReader) next() (Record, error) {
	if r.done {
		return Record{}, io.EOF
	}
	r.done = true

	limit := min(int64(r.max), math.MaxInt64-1) + 1
	content, err := io.ReadAll(io.LimitReader(r.in, limit))
	if err != nil {
		return Record{}, fmt.Errorf("read input: %w", err)
	}
	if len(content) > r.max {
		return Record{Number: 1, Refused: tooLong(r.max)}, nil
	}
	return Record{Number: 1, Text: content}, nil
}
