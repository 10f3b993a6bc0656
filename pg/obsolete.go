package pg

import (
	"context"

	"github.com/google/uuid"
)

// These have no effect from migration 27 on. Each goes with its last caller, as does BundleTx.Stamped.

// AnyOffset is the FailedOffset of no cursor.
const AnyOffset = -2

// LacksFormat is always false.
func (d *DB) LacksFormat(int16) bool { return false }

// HasReplayTable is always true.
func (d *DB) HasReplayTable(context.Context) (bool, error) { return true, nil }

// EnableDirectWrites is EnableReferences.
func (c ConfigureTx) EnableDirectWrites(ctx context.Context) ([]Broker, error) {
	return c.EnableReferences(ctx)
}

// PublishObjectStore does nothing, because Admit has recorded the store.
func (d *DB) PublishObjectStore(context.Context, uuid.UUID, string) error { return nil }

// ObjectStoresPending is always false.
func (d *DB) ObjectStoresPending(context.Context) (bool, error) { return false, nil }
