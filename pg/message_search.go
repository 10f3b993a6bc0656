package pg

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
)

// SegmentTimeFloor returns a time such that about count segments of all queues were created between it and before. It
// is zero if there are fewer.
func (d *DB) SegmentTimeFloor(ctx context.Context, before time.Time, count int) (time.Time, error) {
	rows, err := collect(ctx, d.pool, "segment_time_floor", pgx.RowTo[time.Time], before, count)
	if err != nil || len(rows) == 0 {
		return time.Time{}, err
	}
	return rows[0], nil
}

// DeadLetterScan selects the next dead letters of a search.
type DeadLetterScan struct {
	// Queues are row IDs.
	Queues []int64
	// Group is nil for all groups.
	Group *string
	// FailedAt and ID are those of the last dead letter that was read. FailedAt is nil at the start.
	FailedAt *time.Time
	ID       int64
	// Limit and MaxBytes bound the page.
	Limit, MaxBytes int
}

// ScanDeadLetters returns a page, newest first. It is empty only at the end.
func (d *DB) ScanDeadLetters(ctx context.Context, scan DeadLetterScan) ([]ListedDeadLetter, error) {
	return collect(ctx, d.pool, "scan_dead_letters", pgx.RowToStructByPos[ListedDeadLetter],
		scan.Queues, scan.Group, scan.FailedAt, scan.ID, scan.Limit, scan.MaxBytes)
}
