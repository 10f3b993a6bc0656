package pg

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

// CancelledCount is how many cancelled messages of a partition a group has yet to read.
type CancelledCount struct {
	// Queue, Group and Partition are names.
	Queue, Group, Partition string
	// Count is positive.
	Count int64
}

// CountCancelled counts a tenant's cancelled messages that cursors still count as pending. A nil name selects all.
func (d *DB) CountCancelled(ctx context.Context, tenant uuid.UUID, queue, group, partition *string,
) ([]CancelledCount, error) {
	return collect(ctx, d.pool, "cancelled_counts", pgx.RowToStructByPos[CancelledCount],
		[16]byte(tenant), queue, group, partition)
}

// ListCancelled returns, in order, the cancelled messages that the group has not passed yet.
func (d *DB) ListCancelled(ctx context.Context, g *ViewedGroup, from OffsetPlace, limit int) ([]OffsetPlace, error) {
	return collect(ctx, d.pool, "cancelled_list", pgx.RowToStructByPos[OffsetPlace],
		g.ID, g.Partition, from.Partition, from.Offset, limit)
}

// GroupOffset is one message for one group.
type GroupOffset struct {
	// Group and Partition are IDs.
	Group, Partition, Offset int64
}

// CancelledWithin returns the messages in the ranges that were cancelled while they were unread.
func (d *DB) CancelledWithin(ctx context.Context, ranges []GroupRange) ([]GroupOffset, error) {
	if len(ranges) == 0 {
		return nil, nil
	}
	return collect(ctx, d.pool, "cancelled_within", pgx.RowToStructByPos[GroupOffset],
		rangeColumns(ranges)...)
}

// IsCancelled reports whether a message that is not open was cancelled. Once the group has passed it, that is known
// only while it has a history.
func (d *DB) IsCancelled(ctx context.Context, group int64, at OffsetPlace, passed bool) (bool, error) {
	rows, err := collect(ctx, d.pool, "cancelled_one", pgx.RowToStructByPos[struct{ Found bool }],
		group, at.Partition, at.Offset, passed)
	return len(rows) > 0, err
}
