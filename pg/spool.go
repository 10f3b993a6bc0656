package pg

import (
	"context"
	"errors"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

// ErrCheckpointChanged means that another transaction has replayed part of a spool file.
var ErrCheckpointChanged = errors.New("spool checkpoint changed")

// SpoolCheckpoint returns the replay progress of a spool file, which is empty before the first replay.
func (d *DB) SpoolCheckpoint(ctx context.Context, file uuid.UUID) (checkpoint string, err error) {
	err = d.pool.QueryRow(ctx, statement("spool_checkpoint"), file.String()).Scan(&checkpoint)
	return checkpoint, err
}

// AdvanceSpool replaces a file's checkpoint if it still has the value before, and returns ErrCheckpointChanged otherwise.
func (t *BundleTx) AdvanceSpool(file uuid.UUID, before, after string) error {
	tag, err := t.conn.Exec(t.ctx, statement("spool_advance"), file.String(), before, after)
	if err == nil && tag.RowsAffected() == 0 {
		return ErrCheckpointChanged
	}
	return err
}

// RetireSpool lets the checkpoint of a deleted file expire.
func (d *DB) RetireSpool(ctx context.Context, file uuid.UUID) error {
	return d.write(ctx, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, statement("spool_retire"), file.String())
		return err
	})
}
