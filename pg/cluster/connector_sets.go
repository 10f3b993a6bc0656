package cluster

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// ConnectorSet lists the connectors that a broker is configured with.
type ConnectorSet struct {
	StartID    uuid.UUID
	Broker     string
	Connectors []string
}

// PublishConnectors records a registered broker's connectors for its peers.
func PublishConnectors(ctx context.Context, db *pg.DB, startID uuid.UUID, connectors []string) error {
	listed := append([]string{}, connectors...) // nil would be sent as null

	return pg.Exec(ctx, db, sql("connector_sets_write"), startID, listed)
}

// ConnectorSets returns what the live brokers have published, by name.
func ConnectorSets(ctx context.Context, db *pg.DB) ([]ConnectorSet, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[ConnectorSet], sql("connector_sets_read"),
		pg.LiveWithin.Seconds())
}
