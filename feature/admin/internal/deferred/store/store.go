// Package store finds the messages whose IDs were assigned before they had a place in the log.
package store

import (
	"context"
	"embed"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Place is a position in the log.
type Place struct {
	// Partition is a row ID, and Offset a position in it.
	Partition, Offset int64
}

// FindPlace returns the place that is recorded for a tenant's message ID, or the zero place.
func FindPlace(ctx context.Context, db *pg.DB, tenant, id uuid.UUID) (Place, error) {
	found, err := pg.Read(ctx, db, pgx.RowToStructByPos[Place], sql("find_place"), tenant, id)
	if len(found) == 0 {
		return Place{}, err
	}
	return found[0], nil
}
