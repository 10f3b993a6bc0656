package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/grant"
	"waggle/pg"
)

// DeadLetterPage says which dead letters to list. Queue and Group bind where they are not nil.
type DeadLetterPage struct {
	Tenant   uuid.UUID
	Queue    *string
	Group    *string
	Limit    int
	Offset   int
	MaxBytes int64
}

// ListDeadLetters returns a page of dead letters, newest first. The page ends early where its payloads would exceed
// MaxBytes, but has at least one row if there is one.
func ListDeadLetters(ctx context.Context, db *pg.DB, page DeadLetterPage) ([]pg.ListedDeadLetter, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[pg.ListedDeadLetter], sql("list_dead_letters"),
		[16]byte(page.Tenant), page.Queue, page.Group, page.Limit, page.Offset, page.MaxBytes, grant.Inspectable(ctx))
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
func ScanDeadLetters(ctx context.Context, db *pg.DB, scan DeadLetterScan) ([]pg.ListedDeadLetter, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[pg.ListedDeadLetter], sql("scan_dead_letters"),
		scan.Queues, scan.Group, scan.FailedAt, scan.ID, scan.Limit, scan.MaxBytes)
}
