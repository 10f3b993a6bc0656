package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// Wait is where a wait stands.
type Wait struct {
	// Name identifies it in its job.
	Name string
	// IsOver says that it has ended, that its deadline has passed, or that a message may be there for it.
	IsOver bool
	// HasFlow says that it waits for a flow that has been submitted.
	HasFlow bool
	// Remaining is the time until its deadline.
	Remaining time.Duration
}

// ReadWaits returns those of the named waits that a job has begun, in the order in which they have ended or will.
func ReadWaits(
	ctx context.Context, db *pg.DB, tenant uuid.UUID, queue string, job uuid.UUID, names []string,
) ([]Wait, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Wait], sql("read_waits"), tenant, queue, job, names)
}
