package broker

import (
	"context"
	"errors"

	"waggle/broker/internal/options"
	"waggle/internal/lib/migration"
	"waggle/pg"
)

// admitSizeLimit refuses a limit while brokers that would ignore it may run.
func (b *Broker) admitSizeLimit(ctx context.Context, sent map[string]any) error {
	if !options.SetsLimit(sent) {
		return nil
	}

	err := b.db.RequireStep(ctx, migration.Teams)
	if errors.Is(err, pg.ErrNotFinalized) {
		return optionNotFinalizedError("maxBytes")
	}
	return err
}
