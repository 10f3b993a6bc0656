package pg

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
)

// Resolved is what a queue's and a partition's name stand for; 0 where there is none.
type Resolved struct {
	Queue     int64
	Partition int64
	// EverCompacted says that the queue's stored segments may lose records.
	EverCompacted bool
}

// FetchResolve looks the names up, at the same index.
func (d *DB) FetchResolve(ctx context.Context, tenant uuid.UUID, queues, partitions []string) ([]Resolved, error) {
	out := make([]Resolved, len(queues))
	var i int
	var queue int64
	var partition *int64
	var compacted bool
	args := []any{[16]byte(tenant), queues, partitions}
	err := forEach(ctx, d.pool, "fetch_resolve", args, []any{&i, &queue, &partition, &compacted}, func() error {
		out[i].Queue, out[i].EverCompacted = queue, compacted
		if partition != nil {
			out[i].Partition = *partition
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("resolve names: %w", err)
	}
	return out, nil
}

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

// FetchRewind returns the first offset from start up to end whose segment has a body and was appended at or after
// since. It returns end if there is none.
func (d *DB) FetchRewind(ctx context.Context, partition, start, end int64, since time.Time) (int64, error) {
	found, err := collect(ctx, d.pool, "fetch_rewind", pgx.RowTo[int64], partition, start, end, since)
	if err != nil || len(found) == 0 {
		return end, err
	}
	return found[0], nil
}

// ChangedPartition is a partition that was written to. Last is its newest offset.
type ChangedPartition struct {
	ID        int64
	Name      string
	Last      int64
	Start     int64
	WrittenAt time.Time
}

// scanBelow is how many segments, of whatever queue, may have been written since for them to be read one by one.
const scanBelow = 20_000

// ChangedPartitions returns the partitions of the queue that were written to at or after since, or all with a zero since,
// by name, at most limit of them. After, unless it is nil, is the name before the first.
func (d *DB) ChangedPartitions(ctx context.Context, queue int64, since time.Time, after *string, limit int) ([]ChangedPartition, error) {
	name := statementName("changed_by_name")
	var from *time.Time
	if !since.IsZero() {
		from = &since
		var written int
		if err := d.pool.QueryRow(ctx, statement("changed_count"), since, scanBelow).Scan(&written); err != nil {
			return nil, fmt.Errorf("count changes: %w", err)
		}
		if written < scanBelow {
			name = "changed_by_time"
		}
	}
	return collect(ctx, d.pool, name, func(row pgx.CollectableRow) (p ChangedPartition, err error) {
		err = row.Scan(&p.ID, &p.Name, &p.Last, &p.Start, &p.WrittenAt)
		return p, err
	}, queue, from, after, limit)
}
