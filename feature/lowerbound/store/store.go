// Package store holds the query of package lowerbound.
package store

import (
	"context"
	"embed"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Sample lists the open transactions at one moment.
type Sample struct {
	// At is the database's time.
	At time.Time
	// Open says for each transaction whether it holds a lock that the writers of timers and schedules take.
	Open map[string]bool
}

// OpenTransactions takes a sample.
func OpenTransactions(ctx context.Context, db *pg.DB) (Sample, error) {
	samples, err := pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[Sample], sql("open_transactions"))
	if err != nil {
		return Sample{}, fmt.Errorf("list open transactions: %w", err)
	}
	return samples[0], nil
}
