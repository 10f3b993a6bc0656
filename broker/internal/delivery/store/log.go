package store

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"waggle/pg"
)

const (
	// segmentsPerQuery is shared by the partitions of one ReadPositions, each of which gets at least minSegments.
	segmentsPerQuery = 1024
	minSegments      = 4
	// maxInline bounds the partitions of a read that brings bodies, and the unread records of each. With more, the
	// bodies are likely to be cached, or not needed yet.
	maxInline = 16
)

var readPositions = parseVariants(statements.Text("read_positions"))

// Wanted asks for a group's position in a partition, and for the segments that come next.
type Wanted struct {
	// Partition is the partition's row ID.
	Partition int64
	// From is where the segments begin, if the group's position is before it.
	From int64
	// Records is how many the segments should cover. They may cover fewer.
	Records int
}

// Position is where a group stands in a partition.
type Position struct {
	// Partition is the partition's row ID.
	Partition int64
	// Exists is false for a deleted partition.
	Exists bool
	// HasCursor is false if the group has no cursor in the partition.
	HasCursor bool
	// Next is the first unread offset, Start the first that retention has left, and End the one after the last.
	Next, Start, End int64
	// AppendedAt is the time of the last append.
	AppendedAt time.Time
	// FirstCancelled is the first unread offset that is cancelled, or -1.
	FirstCancelled int64
	// Segments are in offset order.
	Segments []Segment
}

// Segment describes a segment.
type Segment struct {
	// Partition is the partition's row ID.
	Partition int64
	// Base is the first offset.
	Base int64
	// CreatedAt is the time of the append.
	CreatedAt time.Time
	// Count is the number of records, and Size their bytes before compression.
	Count, Size int
	// Inline is nil unless the body was read too.
	Inline *pg.Segment
}

// End returns the offset after the last record.
func (s *Segment) End() int64 { return s.Base + int64(s.Count) }

// withBody completes a segment of which only the content was read. It returns nil if that is missing.
func (s *Segment) withBody(stored pg.Segment) *pg.Segment {
	if stored.Body == nil {
		return nil
	}
	stored.Base, stored.CreatedAt, stored.Count = s.Base, s.CreatedAt, s.Count
	return &stored
}

// ReadPositions returns an entry for each of wanted.
func ReadPositions(ctx context.Context, tx pg.Tx, form Form, group int64, wanted []Wanted) ([]Position, error) {
	rows, err := tx.Query(ctx, readPositions.text(form), positionArguments(group, wanted, 0)...)
	if err != nil {
		return nil, fmt.Errorf("read positions: %w", err)
	}
	return scanPositions(rows, wanted)
}

func positionArguments(group int64, wanted []Wanted, inlineSize int) []any {
	if len(wanted) > maxInline || inlineSize == 0 {
		inlineSize = -1
	}

	partitions := make([]int64, len(wanted))
	from := make([]int64, len(wanted))
	records := make([]int64, len(wanted))
	for i, w := range wanted {
		partitions[i] = w.Partition
		from[i] = w.From
		records[i] = int64(w.Records)
	}
	segments := max(segmentsPerQuery/len(wanted), minSegments)
	return []any{group, partitions, from, records, segments, inlineSize, maxInline}
}

func scanPositions(rows pgx.Rows, wanted []Wanted) ([]Position, error) {
	positions := make([]Position, len(wanted))
	var index int
	var found Position
	var s Segment
	var stored pg.Segment
	var appendedAt, createdAt pgtype.Timestamptz
	columns := []any{
		&index, &found.Exists, &found.HasCursor, &found.Next, &found.Start, &found.End, &appendedAt,
		&s.Base, &createdAt, &s.Count, &s.Size, &found.FirstCancelled, &stored.Format, &stored.IDs, &stored.Body,
	}

	_, err := pgx.ForEachRow(rows, columns, func() error {
		found.Partition = wanted[index].Partition
		found.AppendedAt = appendedAt.Time
		found.Segments = positions[index].Segments
		if createdAt.Valid {
			s.Partition = found.Partition
			s.CreatedAt = createdAt.Time.UTC()
			s.Inline = s.withBody(stored)
			found.Segments = append(found.Segments, s)
		}
		positions[index] = found
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read positions: %w", err)
	}
	return positions, nil
}

// FindSegments returns the segments that hold any of the places, in their order.
func FindSegments(ctx context.Context, tx pg.Tx, places []Place) ([]Segment, error) {
	partitions, offsets := placeColumns(places)
	scan := func(row pgx.CollectableRow) (s Segment, err error) {
		err = row.Scan(&s.Partition, &s.Base, &s.CreatedAt, &s.Count, &s.Size)
		return s, err
	}
	segments, err := pg.Collect(ctx, tx, scan, statements.Text("find_segments"), partitions, offsets)
	if err != nil {
		return nil, fmt.Errorf("find segments: %w", err)
	}
	return segments, nil
}

// ReadBodies returns the segment at each place, or the zero Segment if it no longer exists.
func ReadBodies(ctx context.Context, tx pg.Tx, places []pg.Place) ([]pg.Segment, error) {
	partitions := make([]int64, len(places))
	bases := make([]int64, len(places))
	for i, place := range places {
		partitions[i] = place.Partition
		bases[i] = place.Base
	}

	rows, err := tx.Query(ctx, statements.Text("read_bodies"), partitions, bases)
	if err != nil {
		return nil, fmt.Errorf("read segments: %w", err)
	}

	return scanBodies(rows, len(places))
}

func scanBodies(rows pgx.Rows, count int) ([]pg.Segment, error) {
	segments := make([]pg.Segment, count)
	var index int
	var s pg.Segment
	columns := []any{&index, &s.Base, &s.CreatedAt, &s.Count, &s.Format, &s.IDs, &s.Body}
	_, err := pgx.ForEachRow(rows, columns, func() error {
		s.CreatedAt = s.CreatedAt.UTC()
		segments[index] = s
		s = pg.Segment{}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read segments: %w", err)
	}
	return segments, nil
}
