package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// ManualRun is the last time that a schedule was run on request.
type ManualRun struct {
	// Schedule is its name.
	Schedule string
	// At is the database's time.
	At time.Time
}

// ManualRuns reads the audit trail. A schedule's LastAt cannot hold such a run, because it identifies the last tick.
func ManualRuns(ctx context.Context, db *pg.DB, tenant uuid.UUID, names []string) ([]ManualRun, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[ManualRun], sql("manual_runs"), tenant, names)
}
