package store

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/grant"
	"waggle/pg"
)

// MessageFilter says whose messages are meant. What is nil binds nothing.
type MessageFilter struct {
	Tenant    uuid.UUID
	Queue     *string
	Partition *string
	Namespace *string
	Task      *string
}

// MessagePartitions returns up to limit partitions that the filter means.
func MessagePartitions(ctx context.Context, db *pg.DB, f MessageFilter, limit int) ([]int64, error) {
	return pg.Collect(ctx, db.General(), pgx.RowTo[int64], sql("message_partitions"),
		[16]byte(f.Tenant), f.Queue, f.Partition, f.Namespace, f.Task, limit, grant.Inspectable(ctx))
}

// SegmentRef is a stored segment without its content. Bytes is the length of its body.
type SegmentRef struct {
	Partition int64
	Base      int64
	Count     int
	CreatedAt time.Time
	Bytes     int
	// Deleted is the number of its records that are below the start of the log.
	Deleted int
}

// SegmentWindow is a page of segments created in [From, Before), newest first: those that follow After, if there is
// one. Partitions are the ones meant; nil means all of the filter.
type SegmentWindow struct {
	Filter       MessageFilter
	Partitions   []int64
	From, Before time.Time
	After        *SegmentRef
	Limit        int
}

// MessageSegments returns a page of segments that have a body.
func MessageSegments(ctx context.Context, db *pg.DB, w SegmentWindow) ([]SegmentRef, error) {
	at, partition, base := w.Before, int64(math.MaxInt64), int64(math.MaxInt64)
	if w.After != nil {
		at, partition, base = w.After.CreatedAt, w.After.Partition, w.After.Base
	}
	if w.Partitions != nil {
		return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[SegmentRef], sql("message_segments"),
			w.Partitions, w.From, w.Before,
			at, partition, base, w.Limit)
	}
	f := w.Filter
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[SegmentRef], sql("message_segments_by_time"),
		w.From, w.Before, at, partition, base,
		w.Limit, [16]byte(f.Tenant), f.Queue, f.Partition, f.Namespace, f.Task, grant.Inspectable(ctx))
}

// MessageMark is how far a group is in a partition. LeasedTo and LeaseExpires are nil without a live lease.
type MessageMark struct {
	Partition    int64
	Group        string
	Committed    int64
	LeasedTo     *int64
	LeaseExpires *time.Time
	// GroupID selects the group in OpenWithin.
	GroupID int64
	// NextUnread is 0 with partition delivery. Otherwise the messages before it are settled unless they are open.
	NextUnread int64
}

// MessageMarks returns the marks of every group that has a say in one of the partitions.
func MessageMarks(ctx context.Context, db *pg.DB, partitions []int64) ([]MessageMark, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[MessageMark], sql("message_marks"), partitions)
}

// OffsetPlace names a record.
type OffsetPlace struct {
	Partition int64
	Offset    int64
}

// MessageLetters returns the records of the segments that are dead letters of some group; a record may come twice.
func MessageLetters(ctx context.Context, db *pg.DB, segments []SegmentRef) ([]OffsetPlace, error) {
	partitions, low, high := make([]int64, len(segments)), make([]int64, len(segments)), make([]int64, len(segments))
	for i, s := range segments {
		partitions[i], low[i], high[i] = s.Partition, s.Base, s.Base+int64(s.Count)
	}
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[OffsetPlace], sql("message_letters"),
		partitions, low, high)
}

// MessageMode tells whether queue mode is a group of the queues that the filter means, and how many named groups are.
func MessageMode(ctx context.Context, db *pg.DB, f MessageFilter) (queueMode bool, groups int64, err error) {
	err = db.General().QueryRow(ctx, sql("message_mode"), [16]byte(f.Tenant), f.Queue, f.Namespace, f.Task,
		grant.Inspectable(ctx)).Scan(&queueMode, &groups)
	if err != nil {
		return false, 0, fmt.Errorf("read modes: %w", err)
	}
	return queueMode, groups, nil
}

// SegmentAt returns the segment that holds the offset; false when there is none any more.
func SegmentAt(ctx context.Context, db *pg.DB, partition, offset int64) (s pg.Segment, found bool, err error) {
	err = db.General().QueryRow(ctx, sql("segment_at"), partition, offset).
		Scan(&s.Base, &s.CreatedAt, &s.Count, &s.Format, &s.IDs, &s.Body)
	if errors.Is(err, pgx.ErrNoRows) {
		return s, false, nil
	}
	if err != nil {
		return s, false, fmt.Errorf("read segment: %w", err)
	}
	return s, true, nil
}

// SegmentTimeFloor returns a time such that about count segments of all queues were created between it and before. It
// is zero if there are fewer.
func SegmentTimeFloor(ctx context.Context, db *pg.DB, before time.Time, count int) (time.Time, error) {
	rows, err := pg.Collect(ctx, db.General(), pgx.RowTo[time.Time], sql("segment_time_floor"), before, count)
	if err != nil || len(rows) == 0 {
		return time.Time{}, err
	}
	return rows[0], nil
}

// SegmentReferences returns up to limit retained segments from each place on. They have no IDs or time, and a Body only
// if that is a reference to the object store.
func SegmentReferences(ctx context.Context, db *pg.DB, from []OffsetPlace, limit int) ([][]pg.Segment, error) {
	partitions := make([]int64, len(from))
	offsets := make([]int64, len(from))
	for i, place := range from {
		partitions[i], offsets[i] = place.Partition, place.Offset
	}

	type listed struct {
		place int
		pg.Segment
	}
	scan := func(row pgx.CollectableRow) (l listed, err error) {
		err = row.Scan(&l.place, &l.Base, &l.Count, &l.Format, &l.Body)
		return l, err
	}
	rows, err := pg.ReadIndexed(ctx, db, scan, sql("segment_references"), partitions, offsets, limit)
	if err != nil {
		return nil, fmt.Errorf("list references: %w", err)
	}

	segments := make([][]pg.Segment, len(from))
	for _, row := range rows {
		segments[row.place] = append(segments[row.place], row.Segment)
	}
	return segments, nil
}
