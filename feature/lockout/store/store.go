// Package store reads and raises the floor, the minimum compatible version.
package store

import (
	"context"
	"embed"

	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// ReadFloor returns the floor.
func ReadFloor(ctx context.Context, db *pg.DB) (int, error) {
	return pg.ReadValue[int](ctx, db, sql("read_floor"))
}

// RaiseFloor locks out the builds that do not know a migration. It returns pg.ErrNotFinalized if the needed migration
// has been reverted.
func RaiseFloor(ctx context.Context, db *pg.DB, floor, needed int) error {
	return db.Write(ctx, func(tx pg.Tx) error {
		raised, err := tx.Exec(ctx, sql("raise_floor"), floor, needed)
		if err == nil && raised.RowsAffected() == 0 {
			return pg.ErrNotFinalized
		}
		return err
	})
}
