package doctor

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	duelag "waggle/internal/storage/duelag/store"
	"waggle/internal/storage/pgconnect"
	"waggle/pg"
)

// readDueLag measures the groups whose lag reaches the limit.
func (d *DatabaseFacts) readDueLag(ctx context.Context, url string, limit time.Duration) error {
	isOld := func(lag pg.GroupLag) bool { return lag.Seconds >= limit.Seconds() }
	if !slices.ContainsFunc(d.Lag, isOld) {
		return nil
	}

	conn, err := pg.Connect(ctx, url, "waggle doctor")
	if err != nil {
		return err
	}
	defer pgconnect.Close(conn)

	read := func(ctx context.Context, scan pgx.RowToFunc[duelag.Row], sql string, args ...any) ([]duelag.Row, error) {
		rows, err := conn.Query(ctx, sql, args...)
		if err != nil {
			return nil, err
		}
		return pgx.CollectRows(rows, scan)
	}
	hasStep := func(step int) bool { return d.Schema.Database.Current >= step }

	lags := make([]duelag.Lag, len(d.Lag))
	for i, lag := range d.Lag {
		lags[i] = duelag.Lag(lag)
	}
	d.dueLag, err = duelag.Measure(ctx, duelag.Database{Read: read, HasStep: hasStep}, lags, limit)
	return err
}

// dueLags returns Lag with the due lag as the seconds, where that was measured.
func (d *DatabaseFacts) dueLags() []pg.GroupLag {
	lags := slices.Clone(d.Lag)
	for i, seconds := range d.dueLag {
		lags[i].Seconds = seconds
	}
	return lags
}
