package admin

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	duelag "waggle/internal/storage/duelag/store"
	"waggle/pg"
)

func dueDatabase(db *pg.DB) duelag.Database {
	read := func(ctx context.Context, scan pgx.RowToFunc[duelag.Row], sql string, args ...any) ([]duelag.Row, error) {
		return pg.Read(ctx, db, scan, sql, args...)
	}
	return duelag.Database{Read: read, HasStep: db.HasStep}
}

// addDueLag sets DueLag, and judges by it whether a group is lagging.
func (r *Reader) addDueLag(ctx context.Context, tenant uuid.UUID, groups []Group) error {
	lags := make([]duelag.Lag, len(groups))
	for i := range groups {
		g := &groups[i]
		lags[i] = duelag.Lag{
			Tenant: tenant, Queue: g.Queue, Group: g.Name, Records: g.Lag, Seconds: g.TimeLag.Seconds(),
		}
	}
	due, err := duelag.Measure(ctx, dueDatabase(r.db), lags, 0)
	if err != nil {
		return failed("list groups", err)
	}

	for i := range groups {
		g := &groups[i]
		if due[i] == lags[i].Seconds {
			continue
		}
		g.DueLag = new(seconds(due[i]))
		if g.State == GroupLagging && *g.DueLag <= laggingAfter {
			g.State = GroupStable
		}
	}
	return nil
}

// WithDueLag makes the collector also export the due lag, which it measures in db. Call it before the first scrape.
func (c *LagCollector) WithDueLag(db *pg.DB) *LagCollector {
	c.db = db
	return c
}

// measureDue returns the due lag of each group, or nil without WithDueLag.
func (c *LagCollector) measureDue(ctx context.Context, measured []pg.GroupLag) ([]float64, error) {
	if c.db == nil {
		return nil, nil
	}

	lags := make([]duelag.Lag, len(measured))
	for i, lag := range measured {
		lags[i] = duelag.Lag(lag)
	}
	return duelag.Measure(ctx, dueDatabase(c.db), lags, 0)
}
