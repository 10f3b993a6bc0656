// Package store holds the SQL for the figures and backlogs of tasks. All of it needs migration.TaskActivity.
package store

import (
	"context"
	"embed"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Queue is one of an app's queues, whose group tasks is routed.
type Queue struct {
	// ID is the row ID.
	ID int64
	// Tenant owns it.
	Tenant uuid.UUID
	// Name ends with the priority.
	Name string
	// Version is that of its options.
	Version int64
	// Group is the row ID of the group.
	Group int64
	// Now is the database's time.
	Now time.Time
}

// FindQueues returns those of the named queues that belong to an app.
func FindQueues(ctx context.Context, db *pg.DB, tenant uuid.UUID, names []string) ([]Queue, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Queue], sql("find_queues"), tenant, names)
}

// TenantQueues returns the first queues of a tenant's apps by name. patterns are from grant.Inspectable.
func TenantQueues(ctx context.Context, db *pg.DB, tenant uuid.UUID, patterns []string, limit int) ([]Queue, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Queue], sql("tenant_queues"), tenant, patterns, limit)
}

// AllQueues returns a page of the queues of all apps, in the order of their groups.
func AllQueues(ctx context.Context, db *pg.DB, afterGroup int64, limit int) ([]Queue, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Queue], sql("all_queues"), afterGroup, limit)
}

func idsOf(queues []Queue) (ids, groups []int64) {
	for _, queue := range queues {
		ids = append(ids, queue.ID)
		groups = append(groups, queue.Group)
	}
	return ids, groups
}
