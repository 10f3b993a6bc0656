package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// RequireUndos makes the group of an app's queue look for undos, unless it does. It needs migration.Workflows.
func RequireUndos(ctx context.Context, db *pg.DB, queue int64) error {
	return db.Write(ctx, func(tx pg.Tx) error {
		batch := &pgx.Batch{}
		pg.EnableUndos(batch, queue)
		return tx.SendBatch(ctx, batch).Close()
	})
}
