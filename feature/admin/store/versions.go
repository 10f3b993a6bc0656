package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// Page limits of the reads that count schema versions.
const (
	versionPartitions = 200
	versionRows       = 1000
	versionBytes      = 8 << 20
)

// GroupPosition is the range [Next, End) that a group has yet to consume in a partition.
type GroupPosition struct {
	Partition int64
	Group     string
	Next, End int64
	// GroupID selects the group in OpenWithin.
	GroupID int64
	// NextUnread is 0 with partition delivery. Otherwise the messages before it are settled unless they are open.
	NextUnread int64
}

// GroupPositions returns all groups' positions in a page of partitions, in ID order from fromPartition on. A queue
// without groups is reported for defaultGroup.
func GroupPositions(
	ctx context.Context, db *pg.DB, queue, fromPartition int64, defaultGroup string,
) ([]GroupPosition, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[GroupPosition], sql("versions_positions"),
		queue, fromPartition, versionPartitions, defaultGroup)
}

// MetadataSegments returns a page of retained segments from the one that holds offset. Body is nil in formats without
// metadata.
func MetadataSegments(ctx context.Context, db *pg.DB, partition, offset int64) ([]pg.Segment, error) {
	return pg.Collect(ctx, db.General(), func(row pgx.CollectableRow) (s pg.Segment, err error) {
		err = row.Scan(&s.Base, &s.Count, &s.Format, &s.Body)
		return s, err
	}, sql("versions_segments"), partition, offset, versionRows, versionBytes)
}

// MetadataLetters returns a page of a queue's dead letters in ID order, with the fields needed to decode them. Payload
// is nil for those without metadata.
func MetadataLetters(ctx context.Context, db *pg.DB, queue, fromID int64) ([]pg.ListedDeadLetter, error) {
	return pg.Collect(ctx, db.General(), func(row pgx.CollectableRow) (pg.ListedDeadLetter, error) {
		l := pg.ListedDeadLetter{QueueID: queue}
		err := row.Scan(&l.ID, &l.PartitionID, &l.Offset, &l.Group, &l.Sealed, &l.Payload)
		return l, err
	}, sql("versions_letters"), queue, fromID, versionRows, versionBytes)
}
