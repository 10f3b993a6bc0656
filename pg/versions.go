package pg

import (
	"context"

	"github.com/jackc/pgx/v5"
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

// GroupPositions returns all groups' positions in a page of partitions, in ID order from fromPartition on. A queue without groups is
// reported for defaultGroup.
func (d *DB) GroupPositions(ctx context.Context, queue, fromPartition int64, defaultGroup string) ([]GroupPosition, error) {
	return collect(ctx, d.pool, "versions_positions", pgx.RowToStructByPos[GroupPosition], queue, fromPartition, versionPartitions, defaultGroup)
}

// MetadataSegments returns a page of retained segments from the one that holds offset. Body is nil in formats without metadata.
func (d *DB) MetadataSegments(ctx context.Context, partition, offset int64) ([]Segment, error) {
	return collect(ctx, d.pool, "versions_segments", func(row pgx.CollectableRow) (s Segment, err error) {
		err = row.Scan(&s.Base, &s.Count, &s.Format, &s.Body)
		return s, err
	}, partition, offset, versionRows, versionBytes)
}

// MetadataLetters returns a page of a queue's dead letters in ID order, with the fields needed to decode them. Payload is nil for
// those without metadata.
func (d *DB) MetadataLetters(ctx context.Context, queue, fromID int64) ([]ListedDeadLetter, error) {
	return collect(ctx, d.pool, "versions_letters", func(row pgx.CollectableRow) (ListedDeadLetter, error) {
		l := ListedDeadLetter{QueueID: queue}
		err := row.Scan(&l.ID, &l.PartitionID, &l.Offset, &l.Group, &l.Sealed, &l.Payload)
		return l, err
	}, queue, fromID, versionRows, versionBytes)
}
