// Package store finds suspended jobs for the administrative reads, which otherwise leave them out. Its statements need
// only the table of replays, so a broker that has not noticed the migration of steps yet gives the same results.
package store

import (
	"context"
	"embed"

	"github.com/jackc/pgx/v5"

	adminstore "waggle/feature/admin/store"
	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Count returns the number of a group's suspended jobs, but at most the limit.
func Count(ctx context.Context, db *pg.DB, queue int64, group string, limit int) (int64, error) {
	counts, err := pg.Read(ctx, db, pgx.RowTo[int64], sql("count"), queue, group, limit)
	if err != nil {
		return 0, err
	}
	return counts[0], nil
}

// IsAt reports whether the message at this place is a suspended job of the group.
func IsAt(ctx context.Context, db *pg.DB, group string, at adminstore.OffsetPlace) (bool, error) {
	found, err := pg.Read(ctx, db, pgx.RowTo[bool], sql("is_at"), at.Partition, group, at.Offset)
	return len(found) > 0 && found[0], err
}
