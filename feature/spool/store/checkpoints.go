package store

import (
	"context"
	"errors"

	"github.com/google/uuid"

	"waggle/pg"
)

// ErrCheckpointChanged means that another transaction has replayed part of a spool file.
var ErrCheckpointChanged = errors.New("spool checkpoint changed")

// SpoolCheckpoint returns the replay progress of a spool file, which is empty before the first replay.
func SpoolCheckpoint(ctx context.Context, db *pg.DB, file uuid.UUID) (checkpoint string, err error) {
	err = db.General().QueryRow(ctx, sql("spool_checkpoint"), file.String()).Scan(&checkpoint)
	return checkpoint, err
}

// AdvanceSpool replaces a file's checkpoint if it still has the value before, and returns ErrCheckpointChanged
// otherwise.
func AdvanceSpool(ctx context.Context, t *pg.BundleTx, file uuid.UUID, before, after string) error {
	return advanceSpool(ctx, t.Tx(), file, before, after)
}

// ConfirmSpool returns once the checkpoint is as durable as an acknowledged push, or ErrCheckpointChanged if it has
// another value.
func ConfirmSpool(ctx context.Context, db *pg.DB, file uuid.UUID, checkpoint string) error {
	return db.Write(ctx, func(tx pg.Tx) error { return advanceSpool(ctx, tx, file, checkpoint, checkpoint) })
}

func advanceSpool(ctx context.Context, tx pg.Tx, file uuid.UUID, before, after string) error {
	tag, err := tx.Exec(ctx, sql("spool_advance"), file.String(), before, after)
	if err == nil && tag.RowsAffected() == 0 {
		return ErrCheckpointChanged
	}
	return err
}

// RetireSpool lets the checkpoint of a deleted file expire.
func RetireSpool(ctx context.Context, db *pg.DB, file uuid.UUID) error {
	return pg.Exec(ctx, db, sql("spool_retire"), file.String())
}
