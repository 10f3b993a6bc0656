package broker

import (
	"context"

	"github.com/google/uuid"
)

// Append stores the messages in one transaction, in order and under their own IDs. Queues that deduplicate drop the
// duplicates. CauseOf classifies the error. The caller bounds the size of the request.
func (b *Broker) Append(ctx context.Context, request AppendRequest) error {
	return b.transactions.Append(ctx, request)
}

// Reject stores a dead letter for a message that never entered the log. Repeating it with the same transaction ID
// stores no second one.
func (b *Broker) Reject(ctx context.Context, tenant uuid.UUID, item PushItem, group, cause string) error {
	return b.transactions.Reject(ctx, tenant, item, group, cause)
}

// RegisterStream creates or finds a stream query. It returns ErrLimit if the tenant has too many.
func (b *Broker) RegisterStream(ctx context.Context, q StreamQuery, reset bool) (StreamRegistration, error) {
	return b.transactions.RegisterStream(ctx, q, reset)
}

// StreamState returns the rows in the order of their keys' bytes. ErrNotFound when query or partition is not the
// tenant's.
func (b *Broker) StreamState(ctx context.Context, r StateRequest) ([]StateRow, error) {
	return b.transactions.StreamState(ctx, r)
}

// Cycle commits all of c or nothing. ErrNotFound when query or partition is not the tenant's; a *Rollback says why
// nothing was applied, unless its Cause is fault.OutcomeUnknown.
func (b *Broker) Cycle(ctx context.Context, c Cycle) (CycleAnswer, error) {
	return b.transactions.Cycle(ctx, c)
}

// Transact commits the operations in one database transaction, and wakes the consumers. A *Rollback says why nothing
// was applied, unless its Cause is fault.OutcomeUnknown. Other errors mean that a grant is missing, or that the
// database or the object store is unavailable.
func (b *Broker) Transact(ctx context.Context, t Transaction) ([]OperationResult, error) {
	return b.transactions.Transact(ctx, t)
}
