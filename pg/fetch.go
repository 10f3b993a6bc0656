package pg

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgtype"
)

// Marks are the ends of a partition's log: Start is the lowest retained offset, High the one that the next record gets.
type Marks struct {
	Start int64
	High  int64
	// Before is when the record before the offset given to FetchMarksAt was appended, or zero if that is unknown.
	Before time.Time
}

// FetchMarks reads the ends of the partitions, at the same index; both are 0 where nothing was ever written.
func (d *DB) FetchMarks(ctx context.Context, partitions []int64) ([]Marks, error) {
	return d.FetchMarksAt(ctx, partitions, nil)
}

// FetchMarksAt is FetchMarks that also sets Marks.Before for each partition that has a positive offset at its index.
func (d *DB) FetchMarksAt(ctx context.Context, partitions, offsets []int64) ([]Marks, error) {
	out := make([]Marks, len(partitions))
	var i int
	var m Marks
	var before pgtype.Timestamptz
	args := []any{partitions, offsets}
	err := forEach(ctx, d.pool, "fetch_marks", args, []any{&i, &m.Start, &m.High, &before}, func() error {
		m.Before = before.Time
		out[i] = m
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read watermarks: %w", err)
	}
	return out, nil
}
