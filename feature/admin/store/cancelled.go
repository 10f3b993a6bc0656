package store

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// CancelledCount is how many cancelled messages of a partition a group has yet to read.
type CancelledCount struct {
	// Queue, Group and Partition are names.
	Queue, Group, Partition string
	// Count is positive.
	Count int64
}

// CountCancelled counts a tenant's cancelled messages that cursors still count as pending. A nil name selects all.
func CountCancelled(ctx context.Context, db *pg.DB, tenant uuid.UUID, queue, group, partition *string,
) ([]CancelledCount, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[CancelledCount], sql("cancelled_counts"),
		[16]byte(tenant), queue, group, partition)
}

// ListCancelled returns, in order, the cancelled messages that the group has not passed yet.
func ListCancelled(ctx context.Context, db *pg.DB, g *ViewedGroup, from OffsetPlace, limit int) ([]OffsetPlace, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[OffsetPlace], sql("cancelled_list"),
		g.ID, g.Partition, from.Partition, from.Offset, limit)
}

// GroupOffset is one message for one group.
type GroupOffset struct {
	// Group and Partition are IDs.
	Group, Partition, Offset int64
}

// CancelledWithin returns the messages in the ranges that were cancelled while they were unread.
func CancelledWithin(ctx context.Context, db *pg.DB, ranges []GroupRange) ([]GroupOffset, error) {
	if len(ranges) == 0 {
		return nil, nil
	}
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[GroupOffset], sql("cancelled_within"),
		rangeColumns(ranges)...)
}

// IsCancelled reports whether a message that is not open was cancelled. Once the group has passed it, that is known
// only while it has a history.
func IsCancelled(ctx context.Context, db *pg.DB, group int64, at OffsetPlace, passed bool) (bool, error) {
	rows, err := pg.Collect(ctx, db.General(), pgx.RowToStructByPos[struct{ Found bool }], sql("cancelled_one"),
		group, at.Partition, at.Offset, passed)
	return len(rows) > 0, err
}
