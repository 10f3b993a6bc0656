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
	return advanceSpool(t.ctx, t.conn, file, before, after)
}

// ConfirmSpool returns once the checkpoint is as durable as an acknowledged push, or ErrCheckpointChanged if it has another value.
func (d *DB) ConfirmSpool(ctx context.Context, file uuid.UUID, checkpoint string) error {
	return d.write(ctx, func(tx pgx.Tx) error { return advanceSpool(ctx, tx, file, checkpoint, checkpoint) })
}

func advanceSpool(ctx context.Context, tx runner, file uuid.UUID, before, after string) error {
	tag, err := tx.Exec(ctx, statement("spool_advance"), file.String(), before, after)
	if err == nil && tag.RowsAffected() == 0 {
		return ErrCheckpointChanged
	}
	return err
}

// RetireSpool lets the checkpoint of a deleted file expire.
func (d *DB) RetireSpool(ctx context.Context, file uuid.UUID) error {
	return d.exec(ctx, "spool_retire", file.String())
}

// SpoolDirectory is a subdirectory of a spool, and the broker that last wrote or replayed it.
type SpoolDirectory struct {
	ID     uuid.UUID `json:"id"`
	Broker string    `json:"broker"`
	Path   string    `json:"path"`
}

// RegisterSpool records that the broker with the start ID is responsible for the directory.
func (d *DB) RegisterSpool(ctx context.Context, dir SpoolDirectory, startID uuid.UUID) error {
	_, err := d.pool.Exec(ctx, statement("spool_register"), dir.ID.String(), dir.Broker, dir.Path, startID.String())
	return err
}

// UnregisterSpool removes the record of a directory.
func (d *DB) UnregisterSpool(ctx context.Context, id uuid.UUID) error {
	_, err := d.pool.Exec(ctx, statement("spool_unregister"), id.String())
	return err
}

// OrphanedSpools returns up to 100 registered directories whose broker has stopped. They may hold acknowledged messages.
// alive lists the start IDs of brokers that are known to run, because all heartbeats are stale after an outage.
func (d *DB) OrphanedSpools(ctx context.Context, alive []string) ([]SpoolDirectory, error) {
	return collect(ctx, d.pool, "spool_orphans", pgx.RowToStructByPos[SpoolDirectory], alive)
}
