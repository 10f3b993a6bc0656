package store

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"waggle/internal/domain/queuesize"
	"waggle/pg"
)

// Position is a place among the replays of a queue. The zero value is their start.
type Position struct {
	// DueAt is infinite for a suspended job.
	DueAt pgtype.Timestamptz
	// ID is the row ID.
	ID int64
}

// SuspendedQuery selects the next replays of a queue.
type SuspendedQuery struct {
	// Queue is a row ID.
	Queue int64
	// After precedes the page.
	After Position
	// Limit is the most rows.
	Limit int
}

// SuspendedPage sums up the result of a SuspendedQuery.
type SuspendedPage struct {
	// Rows counts the replays.
	Rows int
	// Bytes is the size of the suspended and woken jobs among them.
	Bytes int64
	// Position is that of the last row.
	Position
	// StoredBytes is what WriteSuspended has stored for the whole queue.
	StoredBytes int64
}

// ReadSuspended returns a page for each query. It needs migration.DeclaredSchedules.
func ReadSuspended(ctx context.Context, db *pg.DB, queries []SuspendedQuery) ([]SuspendedPage, error) {
	var queues, ids []int64
	var times []pgtype.Timestamptz
	var limits []int
	for _, query := range queries {
		if !query.After.DueAt.Valid {
			query.After.DueAt = pgtype.Timestamptz{InfinityModifier: pgtype.NegativeInfinity, Valid: true}
		}
		queues = append(queues, query.Queue)
		times = append(times, query.After.DueAt)
		ids = append(ids, query.After.ID)
		limits = append(limits, query.Limit)
	}
	return pg.Read(ctx, db, pgx.RowToStructByPos[SuspendedPage], sql("suspended_read"),
		queues, times, ids, limits, queuesize.SuspendedOverhead)
}

// WriteSuspended stores the size of each queue's suspended jobs.
func WriteSuspended(ctx context.Context, fenced *pg.Fenced, queues, sizes []int64) error {
	_, err := fenced.Exec(ctx, sql("suspended_write"), queues, sizes)
	return err
}
