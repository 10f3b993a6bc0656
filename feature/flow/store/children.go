package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// Child is a flow whose parent has been cancelled. Its statements need migration.ChildCancellations.
type Child struct {
	// Tenant owns the flow.
	Tenant uuid.UUID
	// ID is the flow's.
	ID string
	// RequestedAt is when the parent was cancelled.
	RequestedAt time.Time
}

// FindChildren returns those whose parents were cancelled from a time on, oldest first, and the database's time.
func FindChildren(ctx context.Context, db *pg.DB, since time.Time, limit int) ([]Child, time.Time, error) {
	children, err := pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[Child], sql("find_children"), since, limit)
	if err != nil {
		return nil, time.Time{}, err
	}

	now, err := pg.ReadValue[time.Time](ctx, db, sql("now"))
	return children, now, err
}

// InsertCancelled takes the child's ID if it is free, so that its submission starts nothing.
func InsertCancelled(tx *pg.BundleTx, child Child) {
	tx.Queue(sql("insert_cancelled"), uuid.Must(uuid.NewV7()), child.Tenant, child.ID)
}

// ForgetChildren records that the flows and their jobs have been cancelled.
func ForgetChildren(tx *pg.BundleTx, flows []*Flow) {
	tx.Queue(sql("forget_children"),
		column(flows, func(f *Flow) [16]byte { return f.Tenant }),
		column(flows, func(f *Flow) string { return f.ID }))
}
