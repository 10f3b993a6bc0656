package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// RequireUndos makes the group of an app's queue look for undos, unless it does. It needs migration.Workflows.
func RequireUndos(ctx context.Context, db *pg.DB, queue int64) error {
	groups, err := pg.Read(ctx, db, pgx.RowTo[int64], sql("find_without_undos"), queue)
	if len(groups) == 0 {
		return err
	}

	return db.Write(ctx, func(tx pg.Tx) error {
		batch := &pgx.Batch{}
		pg.EnableUndos(batch, groups[0])
		return tx.SendBatch(ctx, batch).Close()
	})
}
