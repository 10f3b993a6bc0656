package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	duelag "waggle/internal/storage/duelag/store"
	"waggle/pg"
)

// DueLag returns the due lag of each group in seconds. Groups with less lag than atLeast get their lag.
func DueLag(ctx context.Context, db *pg.DB, measured []pg.GroupLag, atLeast time.Duration) ([]float64, error) {
	lags := make([]duelag.Lag, len(measured))
	for i, lag := range measured {
		lags[i] = duelag.Lag(lag)
	}

	read := func(ctx context.Context, scan pgx.RowToFunc[duelag.Row], sql string, args ...any) ([]duelag.Row, error) {
		return pg.Read(ctx, db, scan, sql, args...)
	}
	return duelag.Measure(ctx, duelag.Database{Read: read, HasStep: db.HasStep}, lags, atLeast)
}
