package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// Find reads transactional IDs without a lock.
func Find(ctx context.Context, db *pg.DB, ids ...uuid.UUID) ([]*Transaction, error) {
	return pg.Read(ctx, db, scanTransaction, sql("read"), ids)
}

// Added reads the partitions of a transaction without a lock, in order.
func Added(ctx context.Context, db *pg.DB, id uuid.UUID) ([]Staged, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Staged], sql("read_added"), id)
}

// Listed is an entry of List.
type Listed struct {
	// Name is the transactional ID.
	Name string
	// Producer is its producer ID.
	Producer int64
	// State is that of its transaction.
	State State
}

// List returns a tenant's transactional IDs in the states. If there are producers, it returns only theirs.
func List(ctx context.Context, db *pg.DB, tenant uuid.UUID, states []string, producers []int64, limit int,
) ([]Listed, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Listed], sql("list"), tenant, states, producers, limit)
}

// Writer is a producer in a partition.
type Writer struct {
	Partition
	Producer
	// ChangedAt is that of its Transaction.
	ChangedAt time.Time
	// Batches is an encoded sequence.History.
	Batches []byte
	// StartOffset is where its staged records would be appended now, or -1 without any.
	StartOffset int64
}

// Writers returns the transactional producers of some partitions.
func Writers(ctx context.Context, db *pg.DB, tenant uuid.UUID, partitions []Partition, limit int) ([]Writer, error) {
	topics, numbers := partitionColumns(partitions)
	return pg.Read(ctx, db, pgx.RowToStructByPos[Writer], sql("writers"), tenant, topics, numbers, limit)
}
