package store

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/grant"
	"waggle/pg"
)

// Paused is a paused queue or consumer group.
type Paused struct {
	// Queue is the queue's name.
	Queue string
	// Group is nil if the queue itself is paused.
	Group *string
}

// ListPaused returns the paused queues and groups of a tenant, by name.
func ListPaused(ctx context.Context, db *pg.DB, tenant uuid.UUID) ([]Paused, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[Paused], sql("list_paused"),
		[16]byte(tenant), grant.Inspectable(ctx))
}

// QueueDeadLetters is the number of a queue's dead letters.
type QueueDeadLetters struct {
	// Queue is the queue's name.
	Queue string
	// Count covers all groups.
	Count int64
}

// DeadLettersByQueue returns an entry for each of the tenant's queues that has dead letters.
func DeadLettersByQueue(ctx context.Context, db *pg.DB, tenant uuid.UUID) ([]QueueDeadLetters, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[QueueDeadLetters], sql("dead_letters_by_queue"),
		[16]byte(tenant),
		grant.Inspectable(ctx))
}

// QueueLoad describes a group of a queue, or a queue without groups.
type QueueLoad struct {
	// Queue and Group are names. Group is empty if the queue has none.
	Queue, Group string
	// Partitions counts those of the queue.
	Partitions int64
	// Stored counts the messages of a queue without groups, and Leased those that the group's consumers hold.
	Stored, Leased int64
}

// QueueLoads reads every partition of the queues.
func QueueLoads(ctx context.Context, db *pg.DB, queues []int64) ([]QueueLoad, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[QueueLoad], sql("queue_loads"), queues)
}
