// Package store holds the SQL for the filters that workers announce. It needs schema step 25.
//
// Announcements are rows of waggle.group_worker, under the group's name with a prefix. Every release therefore deletes
// them when they expire, and none lists them among the group's workers. The column client has the topic patterns, one
// per line, and subject has the expression. Marks and roll calls are rows of the same table, under other prefixes.
package store

import (
	"context"
	"embed"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/client"
	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

const prefix = "\x1ffilters\x1f"

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Group is the filters of a consumer group at one moment.
type Group struct {
	client.WorkerFilters
	// Queue is a row ID.
	Queue int64
	// Now is the database's time.
	Now time.Time
	// ID is the group's row ID.
	ID int64
	// CreatedAt is when the group was created.
	CreatedAt time.Time
	// AwaitsFirstPop says that the group has been configured, and has had no consumer.
	AwaitsFirstPop bool
	// IsDeclared and IsGuarded say that the stored filter has those marks.
	IsDeclared, IsGuarded bool
}

// Find returns a group with up to limit announcements, or nil unless the tenant's queue has the group.
func Find(ctx context.Context, db *pg.DB, tenant uuid.UUID, queue, group string, limit int) (*Group, error) {
	scan := func(row pgx.CollectableRow) (*Group, error) {
		g := &Group{}
		var marked map[Mark]client.GroupFilter
		err := row.Scan(&g.Queue, &g.Now, &g.Stored.Topics, &g.Stored.Filter, &g.Workers,
			&g.ID, &g.CreatedAt, &g.AwaitsFirstPop, &marked)

		has := func(mark Mark) bool {
			filter, found := marked[mark]
			return found && filter.Equal(g.Stored)
		}
		g.IsDeclared, g.IsGuarded = has(Declared), has(Guarded)
		return g, err
	}
	found, err := pg.Read(ctx, db, scan, sql("find"), tenant, queue, group, prefix+group, limit, markPrefix+group)
	if len(found) == 0 {
		return nil, err
	}
	return found[0], err
}

// Announce creates or renews the row of a filter.
func Announce(ctx context.Context, db *pg.DB, queue int64, group, worker string, f client.GroupFilter,
	lifetime time.Duration,
) error {
	topics := strings.Join(f.Topics, "\n")
	return db.Write(ctx, func(tx pg.Tx) error {
		_, err := tx.Exec(ctx, sql("announce"), queue, prefix+group, worker, topics, f.Filter, lifetime.Seconds())
		return err
	})
}
