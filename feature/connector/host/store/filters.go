package store

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// Group names a consumer group.
type Group struct {
	Tenant      uuid.UUID
	Queue, Name string
}

// Filter selects the messages of a group.
type Filter struct {
	Topics     []string
	Expression string
}

// ReadFilters returns the filter of each group. That of a missing group is empty.
func ReadFilters(ctx context.Context, db *pg.DB, groups []Group) (map[Group]Filter, error) {
	tenants := make([]uuid.UUID, len(groups))
	queues := make([]string, len(groups))
	names := make([]string, len(groups))
	for i, g := range groups {
		tenants[i], queues[i], names[i] = g.Tenant, g.Queue, g.Name
	}

	rows, err := pg.Read(ctx, db, pgx.RowToStructByPos[Filter], sql("read_filters"), tenants, queues, names)
	if err != nil {
		return nil, err
	}

	filters := make(map[Group]Filter, len(groups))
	for i, filter := range rows {
		filters[groups[i]] = filter
	}
	return filters, nil
}
