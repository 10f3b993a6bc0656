package sqs

import (
	"context"
	"errors"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/pg"
)

// SQSQueue is one version of a queue, for the SQS protocol. The calls that take one never create a queue. Sends and
// receives take effect only if the version is still current, so what a caller decides from it cannot be outdated.
type SQSQueue struct {
	queue *catalog.Queue
}

// ID returns the ID of the queue's row. A queue that is deleted and created again has a new one.
func (q SQSQueue) ID() int64 { return q.queue.ID }

// Version returns the version of the queue's options.
func (q SQSQueue) Version() int64 { return q.queue.Version }

// History returns the history of the database in which the ID and the version were read.
func (q SQSQueue) History() pg.History { return q.queue.History }

// Tenant returns the queue's owner.
func (q SQSQueue) Tenant() uuid.UUID { return q.queue.Tenant }

// Name returns the queue's name.
func (q SQSQueue) Name() string { return q.queue.Name }

// Options returns the queue's options.
func (q SQSQueue) Options() contract.Options { return contract.Options(q.queue.Options) }

// Settings returns the JSON text of the object "sqs" in the queue's stored options, or nothing.
func (q SQSQueue) Settings() string { return q.queue.Options.SQS() }

// CachedSQSQueue returns the version that this broker last saw, which may be outdated or deleted.
func (svc *Service) CachedSQSQueue(tenant uuid.UUID, name string) (q SQSQueue, cached bool) {
	q.queue = svc.catalog.Cached(catalog.QueueKey{Tenant: tenant, Name: name})
	return q, q.queue != nil
}

// RefreshSQSQueue reads the current version from the database, or returns ErrUnknownQueue.
func (svc *Service) RefreshSQSQueue(ctx context.Context, tenant uuid.UUID, name string) (SQSQueue, error) {
	if !contract.ValidName(name) {
		return SQSQueue{}, contract.ErrUnknownQueue
	}

	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()
	q, err := svc.catalog.RefreshShared(ctx, catalog.QueueKey{Tenant: tenant, Name: name})
	if err != nil {
		return SQSQueue{}, contract.MarkUnreachable(err)
	}
	if q == nil {
		return SQSQueue{}, contract.ErrUnknownQueue
	}
	return SQSQueue{queue: q}, nil
}

// changedWithHistory turns the end of an SQSQueue's history into ErrQueueChanged, if nothing was done.
func changedWithHistory(err error) error {
	if errors.Is(err, pg.ErrHistoryChanged) && !errors.Is(err, pg.ErrUnknownOutcome) {
		return contract.ErrQueueChanged
	}
	return err
}
