package store

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// ListedTopic is the part of a queue's row that a list of Kafka topics needs.
type ListedTopic struct {
	// ID is the ID of the row.
	ID int64
	// Name is the queue's name.
	Name string
	// Marked says that the queue has been used through the Kafka protocol.
	Marked bool
	// Options is an options document with at most keyPartitions and kafkaReplicas.
	Options []byte
}

// ListTopics returns up to limit of the tenant's queues whose names Kafka allows. Marked queues come first.
func ListTopics(ctx context.Context, db *pg.DB, tenant uuid.UUID, limit int) ([]ListedTopic, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[ListedTopic], sql("list_topics"), [16]byte(tenant), limit)
}
