package pg

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

// ListedTopic is the part of a queue's row that a list of Kafka topics needs.
type ListedTopic struct {
	// ID is the ID of the row.
	ID int64
	// Name is the queue's name.
	Name string
	// Marked says that the queue has been used through the Kafka protocol.
	Marked bool
	// Options is an options document with at most keyPartitions.
	Options []byte
}

// ListTopics returns up to limit of the tenant's queues whose names Kafka allows. Marked queues come first.
func (d *DB) ListTopics(ctx context.Context, tenant uuid.UUID, limit int) ([]ListedTopic, error) {
	return Read(ctx, d, pgx.RowToStructByPos[ListedTopic], statement("list_topics"), [16]byte(tenant), limit)
}
