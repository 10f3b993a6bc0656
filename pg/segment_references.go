package pg

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// SegmentReferences returns up to limit retained segments from each place on. They have no IDs or time, and a Body only
// if that is a reference to the object store.
func (d *DB) SegmentReferences(ctx context.Context, from []OffsetPlace, limit int) ([][]Segment, error) {
	partitions := make([]int64, len(from))
	offsets := make([]int64, len(from))
	for i, place := range from {
		partitions[i], offsets[i] = place.Partition, place.Offset
	}

	type listed struct {
		place int
		Segment
	}
	scan := func(row pgx.CollectableRow) (l listed, err error) {
		err = row.Scan(&l.place, &l.Base, &l.Count, &l.Format, &l.Body)
		return l, err
	}
	rows, err := ReadIndexed(ctx, d, scan, statement("segment_references"), partitions, offsets, limit)
	if err != nil {
		return nil, fmt.Errorf("list references: %w", err)
	}

	segments := make([][]Segment, len(from))
	for _, row := range rows {
		segments[row.place] = append(segments[row.place], row.Segment)
	}
	return segments, nil
}
