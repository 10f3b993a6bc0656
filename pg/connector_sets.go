package pg

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

// ConnectorSet lists the connectors that a broker is configured with.
type ConnectorSet struct {
	StartID    uuid.UUID
	Broker     string
	Connectors []string
}

// PublishConnectors records a registered broker's connectors for its peers.
func (d *DB) PublishConnectors(ctx context.Context, startID uuid.UUID, connectors []string) error {
	listed := append([]string{}, connectors...) // nil would be sent as null

	return d.exec(ctx, "connector_sets_write", startID, listed)
}

// ConnectorSets returns what the live brokers have published, by name.
func (d *DB) ConnectorSets(ctx context.Context) ([]ConnectorSet, error) {
	return collect(ctx, d.pool, "connector_sets_read", pgx.RowToStructByPos[ConnectorSet], LiveWithin.Seconds())
}
