package broker

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"

	"waggle/internal/domain/audit"
	"waggle/pg"
)

// purgeTimeout limits one PurgeQueue call. Another call continues where it stopped.
const purgeTimeout = 5 * time.Minute

// PurgeQueue removes the messages that a queue holds and returns their number. Options, consumer groups, dead letters and the
// deduplication window stay. Pending replays become dead letters again. Delayed SQS messages are removed too.
// SQS sends can use the deduplication IDs of the removed messages again.
// It returns ErrNotFound if there is no such queue.
func (b *Broker) PurgeQueue(ctx context.Context, tenant uuid.UUID, name string) (_ int64, err error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), purgeTimeout)
	defer cancel()
	if !storableName(name) {
		return 0, ErrNotFound
	}
	key := queueKey{tenant, name}
	b.catalog.invalidate(key) // another broker may have recreated the queue
	q, err := b.catalog.find(ctx, key)
	if err != nil {
		return 0, unreachable(err)
	}
	if q == nil {
		return 0, ErrNotFound
	}

	ctx, work := audit.Begin(ctx, audit.Change{Tenant: tenant, Action: "queue.purge", Queue: name})
	defer func() { work.End(ctx, err) }()

	// Delayed SQS messages go first, so that one which fires meanwhile is removed from the log.
	held, err := b.db.CancelHeldTimers(ctx, pg.QueueName{Tenant: tenant, Name: name}, q.id)
	if err != nil {
		return held, unreachable(err)
	}

	removed, err := b.db.EmptyQueue(ctx, q.id, q.options.LookupWindow())
	if err == nil || removed > 0 {
		err = errors.Join(err, b.forgetSQSSends(ctx, key, q.id, nil))
	}
	if err == nil {
		err = b.dropRemoved(ctx, q.id)
	}
	if err == nil {
		err = b.db.ReturnReplays(ctx, q.id)
	}
	b.watch.reconfigured(&tenant, name) // retry delays have ended with their messages
	b.hints.Invalidate(tenant, name, q.version)
	return held + removed, unreachable(err)
}
