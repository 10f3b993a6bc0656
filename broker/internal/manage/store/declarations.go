package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// NamedGroup is a consumer group's configuration.
type NamedGroup struct {
	// Queue and Name identify the group within its tenant.
	Queue, Name string
	// Registered and Conflation are as in Group.
	Registered, Conflation bool
	pg.GroupSettings
}

// GroupsAfter returns a page of a tenant's groups, by queue and name.
func GroupsAfter(ctx context.Context, db *pg.DB, queue pg.QueueName, group string, limit int) ([]NamedGroup, error) {
	scan := pgx.RowToStructByPos[NamedGroup]
	return pg.Collect(ctx, db.General(), scan, sql("groups_after"), [16]byte(queue.Tenant), queue.Name, group, limit)
}
