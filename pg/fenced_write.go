package pg

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// Write is DB.Write under the fence. Unlike Do, it waits for the disk and the synchronous standbys, so the caller may
// act on the commit outside the database. The fence comes last, so a long statement does not delay the next leader.
func (f *Fenced) Write(ctx context.Context, run func(Tx) error) error {
	return f.db.Write(ctx, func(tx Tx) error {
		if err := run(tx); err != nil {
			return err
		}

		batch := &pgx.Batch{}
		batch.Queue(statement("leader_join_settings"))
		return f.sendFence(ctx, tx, batch)
	})
}
