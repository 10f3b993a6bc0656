package pg

import (
	"context"

	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/jobinfo"
)

// CrowdedGroup is a group with key or message delivery that has many open messages.
type CrowdedGroup struct {
	// Tenant, Queue and Group name the group.
	Tenant, Queue, Group string
	// Open counts its open messages, and MaxOpen is its setting or the default.
	Open, MaxOpen int64
	// Partition has the most waiting messages among those with open and unread ones.
	Partition string
	// Waiting counts its open messages without a lease. Unread is 0 if there is no such partition.
	Waiting, Unread int64
}

// CrowdedGroups returns up to limit groups that have at least that many open messages, the fullest first. A maxOpen
// below the default lowers the number in proportion. A higher one does not raise it, because a broker may lack the
// memory for it. It reads the queues with these IDs, or all for nil.
func (d *DB) CrowdedGroups(ctx context.Context, queues []int64, open int64, limit int) ([]CrowdedGroup, error) {
	return collect(ctx, d.pool, "examine_open", pgx.RowToStructByPos[CrowdedGroup], open, limit, jobinfo.DefaultMaxOpen,
		queues)
}

// CrowdedGroups is DB.CrowdedGroups for all queues.
func (e *Examination) CrowdedGroups(ctx context.Context, open int64, limit int) ([]CrowdedGroup, error) {
	return collect(ctx, e.conn, "examine_open", pgx.RowToStructByPos[CrowdedGroup], open, limit, jobinfo.DefaultMaxOpen,
		nil)
}
