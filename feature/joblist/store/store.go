// Package store holds the SQL of job lists. None of it locks or changes anything.
package store

import (
	"context"
	"embed"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Now returns the database's time.
func Now(ctx context.Context, db *pg.DB) (time.Time, error) {
	return pg.ReadValue[time.Time](ctx, db, sql("now"))
}

// Queue is one of an app's queues.
type Queue struct {
	// Name is the queue's name.
	Name string
	// ID and Group are the row IDs of the queue and of its group tasks, or 0.
	ID, Group int64
	// Delivery is the group's stored mode, or "unset".
	Delivery string
}

// FindQueues returns a row for each name.
func FindQueues(ctx context.Context, db *pg.DB, tenant uuid.UUID, names []string) ([]*Queue, error) {
	return pg.Read(ctx, db, pgx.RowToAddrOfStructByPos[Queue], sql("find_queues"), tenant, names, taskinfo.Group)
}

// Partition is a partition as the group tasks sees it.
type Partition struct {
	// ID is the row ID.
	ID int64
	// Name is the partition's name.
	Name string
	// Start is the first offset that the log still has.
	Start int64
	// Unsettled is the first offset that may be unsettled, and Unread the first that the group has not read.
	Unsettled, Unread int64
}

// ListPartitions returns all partitions of a queue.
func ListPartitions(ctx context.Context, db *pg.DB, queue *Queue) ([]Partition, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Partition], sql("list_partitions"), queue.ID, queue.Group)
}

// End is an offset that follows a segment.
type End struct {
	// Partition is a row ID, and Offset a position in it.
	Partition, Offset int64
}

// FindEnds returns where the partitions' segments end that are older than a time, or have that time and a partition ID
// of at most highest. It leaves out the partitions that have none.
func FindEnds(ctx context.Context, db *pg.DB, partitions []int64, at time.Time, highest int64) ([]End, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[End], sql("find_ends"), partitions, at, highest)
}

// Range asks for the last segments that hold offsets from Low and below High.
type Range struct {
	// Partition is a row ID.
	Partition int64
	// Low and High are offsets.
	Low, High int64
	// Most limits the segments.
	Most int
}

// Segment is a row of the log.
type Segment struct {
	// Range is the index of the range that has found it.
	Range int
	// Base is its first offset, and Count the number of its records.
	Base  int64
	Count int
	// CreatedAt is when it was appended.
	CreatedAt time.Time
	// Format is its record format.
	Format int16
	// Bytes is the size of its body. It is 0 if the body was removed.
	Bytes int
	// Body is nil unless it is small.
	Body []byte
}

// ListSegments returns the segments of each range, in no particular order.
func ListSegments(ctx context.Context, db *pg.DB, ranges []Range) ([]Segment, error) {
	// inlineBytes saves the segments of single jobs a second lookup, and bounds the memory of those that are not used.
	const inlineBytes = 1024

	partitions, lows, highs := make([]int64, len(ranges)), make([]int64, len(ranges)), make([]int64, len(ranges))
	limits := make([]int, len(ranges))
	for i, r := range ranges {
		partitions[i], lows[i], highs[i], limits[i] = r.Partition, r.Low, r.High, r.Most
	}

	// A scan reads a million of these, so they share one list of targets instead of using reflection.
	var s Segment
	targets := []any{&s.Range, &s.Base, &s.Count, &s.CreatedAt, &s.Format, &s.Bytes, &s.Body}
	scan := func(row pgx.CollectableRow) (Segment, error) {
		err := row.Scan(targets...)
		return s, err
	}
	return pg.Read(ctx, db, scan, sql("list_segments"), partitions, lows, highs, limits, inlineBytes)
}

// OpenKinds selects open messages.
type OpenKinds struct {
	// Leased are with a handler, Retrying in a retry delay, and Waiting ready or behind their key.
	Leased, Retrying, Waiting bool
	// Failing have had an attempt that failed or expired.
	Failing bool
}

// OpenRow is up to 64 open messages. Bit n of Members stands for the offset First + n.
type OpenRow struct {
	// Partition is a row ID.
	Partition int64
	// First and Members give the offsets.
	First, Members int64
}

// ListOpen returns up to limit rows, which may include some messages of other kinds.
func ListOpen(ctx context.Context, db *pg.DB, group int64, kinds OpenKinds, limit int) ([]OpenRow, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[OpenRow], sql("list_open"),
		group, kinds.Leased, kinds.Retrying, kinds.Waiting, limit, kinds.Failing)
}
