package manage

import (
	"context"
	"errors"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/internal/domain/audit"
	"waggle/pg"
)

// PurgeQueue removes the messages that a queue holds and returns their number. Options, consumer groups, dead letters
// and the deduplication window stay. Pending replays become dead letters again. Delayed SQS messages are removed too.
// SQS sends can use the deduplication IDs of the removed messages again. It returns ErrNotFound if there is no such
// queue.
func (svc *Service) PurgeQueue(ctx context.Context, tenant uuid.UUID, name string) (_ int64, err error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), svc.timing.Purge)
	defer cancel()
	if !contract.ValidName(name) {
		return 0, contract.ErrNotFound
	}
	key := catalog.QueueKey{Tenant: tenant, Name: name}
	svc.catalog.Invalidate(key) // another broker may have recreated the queue
	q, err := svc.catalog.Find(ctx, key)
	if err != nil {
		return 0, contract.MarkUnreachable(err)
	}
	if q == nil {
		return 0, contract.ErrNotFound
	}

	ctx, work := audit.Begin(ctx, audit.Change{Tenant: tenant, Action: "queue.purge", Queue: name})
	defer func() { work.End(ctx, err) }()

	// Delayed SQS messages go first, so that one which fires meanwhile is removed from the log.
	held, err := svc.db.CancelHeldTimers(ctx, pg.QueueName{Tenant: tenant, Name: name}, q.ID)
	if err != nil {
		return held, contract.MarkUnreachable(err)
	}

	removed, err := svc.db.EmptyQueue(ctx, q.ID, q.Options.LookupWindow())
	if err == nil || removed > 0 {
		err = errors.Join(err, svc.forgetSQSSends(ctx, key, q.ID, nil))
	}
	if err == nil {
		err = svc.sweeper.DropRemoved(ctx, q.ID)
	}
	if err == nil {
		err = svc.db.ReturnReplays(ctx, q.ID)
	}
	svc.dispatcher.Wakes().QueueChanged(key, q.Version) // retry delays have ended with their messages
	return held + removed, contract.MarkUnreachable(err)
}
