package pg

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
)

// QueuesAfter returns a page of a tenant's queues, by name.
func (d *DB) QueuesAfter(ctx context.Context, after QueueName, limit int) ([]Queue, error) {
	return collect(ctx, d.pool, "queues_after", scanQueue, [16]byte(after.Tenant), after.Name, limit)
}

// errTried rolls back a change that was only tried.
var errTried = errors.New("tried")

// TryGroupSettings returns the error that ConfigureGroup would return for these settings now, and stores nothing.
func (d *DB) TryGroupSettings(ctx context.Context, queue int64, name string, settings GroupSettings) error {
	err := d.write(ctx, func(tx pgx.Tx) error {
		before, _, err := holdConfigured(ctx, tx, queue, name)
		if err != nil {
			return err
		}
		if before.Conflation && (settings.Topics != "" || settings.Filter != "") {
			return ErrFilterConflates
		}
		if err := writeSettings(ctx, tx, queue, before, settings); err != nil {
			return err
		}
		return errTried
	})
	if errors.Is(err, errTried) {
		return nil
	}
	return err
}
