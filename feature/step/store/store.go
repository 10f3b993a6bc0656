// Package store holds the SQL of steps, waits and signals. All of it needs migration.Steps, whose file describes the
// columns.
package store

import (
	"context"
	"embed"

	"github.com/google/uuid"

	"waggle/internal/domain/stepinfo"
	"waggle/internal/storage/sqlfs"
	"waggle/internal/storage/sweep"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// expiryBatch bounds the rows that one statement deletes.
const expiryBatch = 2000

// Value is JSON text as it is stored.
type Value struct {
	// Sealed says that Body is encrypted.
	Sealed bool
	// Body is empty for null, and never nil.
	Body []byte
	// Size is that of the text.
	Size int
}

// CountSuspended counts a tenant's suspended jobs.
func CountSuspended(ctx context.Context, db *pg.DB, tenant uuid.UUID) (int64, error) {
	return pg.ReadValue[int64](ctx, db, sql("count_suspended"), tenant)
}

// MostSuspended returns an upper bound for the suspended jobs of all tenants, without counting them.
func MostSuspended(ctx context.Context, db *pg.DB) (int64, error) {
	return pg.ReadValue[int64](ctx, db, sql("most_suspended"))
}

// CountSignals counts a tenant's signals.
func CountSignals(ctx context.Context, db *pg.DB, tenant uuid.UUID) (int64, error) {
	return pg.ReadValue[int64](ctx, db, sql("count_signals"), tenant)
}

// MostSignals is MostSuspended for signals.
func MostSignals(ctx context.Context, db *pg.DB) (int64, error) {
	return pg.ReadValue[int64](ctx, db, sql("most_signals"))
}

// Expire deletes a batch of old signals, and of the steps of jobs of which nothing else is kept.
func Expire(ctx context.Context, db sweep.Transactor) (rows int64, more bool, err error) {
	return sweep.Run(ctx, db, sql("expire"), expiryBatch, stepinfo.SignalKept)
}
