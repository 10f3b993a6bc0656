package pg

import (
	"context"

	"waggle/internal/domain/grant"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

// Paused is a paused queue or consumer group.
type Paused struct {
	// Queue is the queue's name.
	Queue string
	// Group is nil if the queue itself is paused.
	Group *string
}

// ListPaused returns the paused queues and groups of a tenant, by name.
func (d *DB) ListPaused(ctx context.Context, tenant uuid.UUID) ([]Paused, error) {
	return collect(ctx, d.pool, "list_paused", pgx.RowToStructByPos[Paused], [16]byte(tenant), grant.Inspectable(ctx))
}

// QueueDeadLetters is the number of a queue's dead letters.
type QueueDeadLetters struct {
	// Queue is the queue's name.
	Queue string
	// Count covers all groups.
	Count int64
}

// DeadLettersByQueue returns an entry for each of the tenant's queues that has dead letters.
func (d *DB) DeadLettersByQueue(ctx context.Context, tenant uuid.UUID) ([]QueueDeadLetters, error) {
	return collect(ctx, d.pool, "dead_letters_by_queue", pgx.RowToStructByPos[QueueDeadLetters], [16]byte(tenant),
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
func (d *DB) QueueLoads(ctx context.Context, queues []int64) ([]QueueLoad, error) {
	return collect(ctx, d.pool, "queue_loads", pgx.RowToStructByPos[QueueLoad], queues)
}
