package broker

import (
	"context"

	"github.com/google/uuid"
)

// CreateSQSQueue creates a queue with the operator's defaults and the change, and registers SQSGroup in the given
// mode. If the queue exists, it changes nothing and returns false.
func (b *Broker) CreateSQSQueue(ctx context.Context, tenant uuid.UUID, name string, change SQSChange, mode Delivery,
) (created bool, err error) {
	return b.sqs.CreateSQSQueue(ctx, tenant, name, change, mode)
}

// AlterSQSQueue changes a queue. It returns ErrUnknownQueue rather than create one. The function gets the current
// options and the text of the object "sqs". It runs under the queue's lock, perhaps several times, and its error is
// returned unchanged.
func (b *Broker) AlterSQSQueue(ctx context.Context, tenant uuid.UUID, name string,
	edit func(options Options, settings string) (SQSChange, error),
) error {
	return b.sqs.AlterSQSQueue(ctx, tenant, name, edit)
}

// RegisterSQSGroup registers SQSGroup from the oldest message. A group that already has a mode keeps it.
func (b *Broker) RegisterSQSGroup(ctx context.Context, q SQSQueue, mode Delivery) error {
	return b.sqs.RegisterSQSGroup(ctx, q, mode)
}

// PurgeSQSQueue registers SQSGroup like RegisterSQSGroup, and moves it past all messages, including leased ones.
// Their deduplication IDs can be used again. It returns ErrUnknownQueue if the queue has been deleted, even if a newer
// one has its name.
func (b *Broker) PurgeSQSQueue(ctx context.Context, q SQSQueue, mode Delivery) error {
	return b.sqs.PurgeSQSQueue(ctx, q, mode)
}

// ChangeSQS applies the changes in order, and returns their outcomes at the same indexes. It uses only the identity of
// q, which need not be current. It returns ErrQueueChanged if that identity is from a past history of the database.
func (b *Broker) ChangeSQS(ctx context.Context, q SQSQueue, changes []SQSHandleChange) ([]SQSOutcome, error) {
	return b.sqs.ChangeSQS(ctx, q, changes)
}

// CountSQSMessages returns nil if the queue has no SQSGroup, and ErrUnknownQueue if it does not exist.
func (b *Broker) CountSQSMessages(ctx context.Context, tenant uuid.UUID, name string) (*SQSCounts, error) {
	return b.sqs.CountSQSMessages(ctx, tenant, name)
}

// MoveSQS appends the messages to the target and deletes them from the source, in one transaction. They keep their IDs
// and are not deduplicated. It reports false if their lease has ended, and returns ErrUnknownQueue without a target.
func (b *Broker) MoveSQS(ctx context.Context, move SQSMove) (moved bool, err error) {
	return b.sqs.MoveSQS(ctx, move)
}

// CachedSQSQueue returns the version that this broker last saw, which may be outdated or deleted.
func (b *Broker) CachedSQSQueue(tenant uuid.UUID, name string) (q SQSQueue, cached bool) {
	return b.sqs.CachedSQSQueue(tenant, name)
}

// RefreshSQSQueue reads the current version from the database, or returns ErrUnknownQueue.
func (b *Broker) RefreshSQSQueue(ctx context.Context, tenant uuid.UUID, name string) (SQSQueue, error) {
	return b.sqs.RefreshSQSQueue(ctx, tenant, name)
}

// ReceiveSQS leases messages. It returns nil if there are none. Its errors include ErrQueueChanged, ErrInFlightLimit
// and *DeliveryMismatchError.
func (b *Broker) ReceiveSQS(ctx context.Context, receive SQSReceive) (*SQSReceived, error) {
	return b.sqs.ReceiveSQS(ctx, receive)
}

// SendSQS stores the items, those of one partition all or none. It never uses the spool. ctx bounds only the wait for
// room.
func (b *Broker) SendSQS(ctx context.Context, send SQSSend) []SQSSent {
	return b.sqs.SendSQS(ctx, send)
}

// ReservePartitions creates those of the queue's partitions that are missing, so that a tenant limit refuses a message
// when it is accepted rather than when it is appended. It may return ErrQueueChanged if the queue has been deleted.
// It also refuses a full queue.
func (b *Broker) ReservePartitions(ctx context.Context, q SQSQueue, names []string) error {
	return b.sqs.ReservePartitions(ctx, q, names)
}
