package pg

import (
	"context"
	"errors"
	"strings"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/migration"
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
	return readCancelled[CancelledCount](ctx, d, "cancelled_counts", [16]byte(tenant), queue, group, partition)
}

// ListCancelled returns, in order, the cancelled messages that the group has not passed yet.
func (d *DB) ListCancelled(ctx context.Context, g *ViewedGroup, from OffsetPlace, limit int) ([]OffsetPlace, error) {
	return readCancelled[OffsetPlace](ctx, d, "cancelled_list", g.ID, g.Partition, from.Partition, from.Offset, limit)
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
	return readCancelled[GroupOffset](ctx, d, "cancelled_within", rangeColumns(ranges)...)
}

// IsCancelled reports whether a message that is not open was cancelled. Once the group has passed it, that is known
// only while it has a history.
func (d *DB) IsCancelled(ctx context.Context, group int64, at OffsetPlace, passed bool) (bool, error) {
	rows, err := readCancelled[struct{ Found bool }](ctx, d, "cancelled_one", group, at.Partition, at.Offset, passed)
	return len(rows) > 0, err
}

// readCancelled returns no rows before schema step 23.
func readCancelled[T any](ctx context.Context, d *DB, name statementName, args ...any) ([]T, error) {
	if exists, err := d.hasJobControl(ctx); !exists {
		return nil, err
	}
	return collect(ctx, d.pool, name, pgx.RowToStructByPos[T], args...)
}

func (d *DB) hasJobControl(ctx context.Context) (bool, error) {
	err := d.RequireStep(ctx, migration.JobControl)
	if errors.Is(err, ErrNotFinalized) {
		return false, nil
	}
	return err == nil, err
}

var jobPartMarkers = strings.NewReplacer("/*jobs", "", "jobs*/", "")

// withJobParts enables the parts of a statement that need schema step 23. They are comments of the form
// /*jobs ... jobs*/.
func withJobParts(text string, jobControl bool) string {
	if !jobControl {
		return text
	}
	return jobPartMarkers.Replace(text)
}
