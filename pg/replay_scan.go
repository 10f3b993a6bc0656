package pg

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
)

// ReplayScan selects a page of dead letters, oldest failure first.
type ReplayScan struct {
	// Filter selects the dead letters, except that its ErrorContains only marks them.
	Filter LetterFilter
	// FailedAt is that of the dead letter before the page, or nil for the first page.
	FailedAt *time.Time
	// ID is that dead letter's.
	ID int64
	// Limit and MaxBytes bound the page. Its last dead letter may exceed MaxBytes.
	Limit, MaxBytes int
}

// ScannedLetter is a candidate for a replay. It always has its payload.
type ScannedLetter struct {
	ReplayLetter
	// FailedAt is the time of the failure.
	FailedAt time.Time
	// Bytes is the size of the payload and the error.
	Bytes int
	// ErrorMatches says that the error has the filter's text.
	ErrorMatches bool
	// Receivable says that its own group can receive it.
	Receivable bool
}

// ScanReplayable reads dead letters for a selection by headers, which the database cannot read.
func (d *DB) ScanReplayable(ctx context.Context, scan ReplayScan) ([]ScannedLetter, error) {
	arguments := append(scan.Filter.arguments(), scan.FailedAt, scan.ID, scan.Limit, scan.MaxBytes)
	return collect(ctx, patient{d, d.pool}, "replay_scan", pgx.RowToStructByPos[ScannedLetter], arguments...)
}
