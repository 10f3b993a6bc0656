package pg

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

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
