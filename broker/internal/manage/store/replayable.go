package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// LetterFilter selects dead letters of one queue.
type LetterFilter struct {
	// Queue is the queue's row ID.
	Queue int64
	// Group is nil for all groups.
	Group *string
	// ErrorContains is text that the error must contain.
	ErrorContains string
	// From and To, if not zero, bound the time of the failure. To is exclusive.
	From, To time.Time
}

func (f *LetterFilter) arguments() []any {
	optional := func(at time.Time) *time.Time {
		if at.IsZero() {
			return nil
		}
		return &at
	}
	return []any{f.Queue, f.Group, append([]byte{}, f.ErrorContains...), optional(f.From), optional(f.To)}
}

// CountReplayable counts the dead letters that match.
func CountReplayable(ctx context.Context, db *pg.DB, filter LetterFilter) (int, error) {
	counts, err := pg.Read(ctx, db, pgx.RowTo[int], sql("replay_count"), filter.arguments()...)
	if err != nil {
		return 0, err
	}
	return counts[0], nil
}

// PickReplayable returns the IDs of the oldest dead letters that match. With ownGroup it leaves out those that their
// own group cannot receive.
func PickReplayable(ctx context.Context, db *pg.DB, filter LetterFilter, ownGroup bool, limit int) ([]int64, error) {
	arguments := append(filter.arguments(), ownGroup, limit)
	return pg.Read(ctx, db, pgx.RowTo[int64], sql("replay_pick"), arguments...)
}

// ReplayLetters reads the queue's dead letters with the IDs, in that order. It leaves out those that are gone, and
// stops once their payloads exceed maxBytes.
func ReplayLetters(ctx context.Context, db *pg.DB, queue int64, ids []int64, maxBytes int) ([]pg.ReplayLetter, error) {
	scan := pgx.RowToStructByPos[pg.ReplayLetter]
	return pg.Read(ctx, db, scan, sql("replay_letters"), queue, ids, maxBytes)
}

// ReplayScan selects a page of dead letters, oldest failure first.
type ReplayScan struct {
	// Filter selects the dead letters, except that its ErrorContains only asks for their errors.
	Filter LetterFilter
	// FailedAt is that of the dead letter before the page, or nil for the first page.
	FailedAt *time.Time
	// ID is that dead letter's.
	ID int64
	// Limit and MaxBytes bound the page. Its last dead letter may exceed MaxBytes.
	Limit, MaxBytes int
	// WithoutPayloads leaves the payloads out.
	WithoutPayloads bool
}

// ScannedLetter is a candidate for a replay. It has its payload, unless the scan leaves those out.
type ScannedLetter struct {
	pg.ReplayLetter
	// FailedAt is the time of the failure.
	FailedAt time.Time
	// Bytes is the size of the payload, if that was read, and the error.
	Bytes int
	// Error is as it is stored. It is nil unless the filter has a text.
	Error []byte
	// Receivable says that its own group can receive it.
	Receivable bool
}

// ScanReplayable reads dead letters for a selection by headers or encrypted errors, which the database cannot read.
func ScanReplayable(ctx context.Context, db *pg.DB, scan ReplayScan) ([]ScannedLetter, error) {
	arguments := scan.Filter.arguments()
	arguments = append(arguments, scan.FailedAt, scan.ID, scan.Limit, scan.MaxBytes, scan.WithoutPayloads)
	return pg.Read(ctx, db, pgx.RowToStructByPos[ScannedLetter], sql("replay_scan"), arguments...)
}
