package store

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// FindMany returns those of the flows that the tenant has, in the order of their IDs in the list.
func FindMany(ctx context.Context, db *pg.DB, tenant uuid.UUID, ids []string) ([]*Flow, error) {
	return pg.ReadIndexed(ctx, db, scanFlow, sql("find_many"), tenant, ids)
}

// AllJobs returns a flow's jobs by position, without outcomes. One that has started has a PartitionName while its
// partition exists.
func AllJobs(ctx context.Context, db *pg.DB, flow uuid.UUID) ([]*Job, error) {
	return pg.ReadIndexed(ctx, db, pgx.RowToAddrOfStructByPos[Job], sql("all_jobs"), flow)
}
