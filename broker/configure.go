package broker

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/options"
	"waggle/pg"
)

// Configure creates a queue or changes its options. Other brokers are told, and find out by themselves at their next
// use of the queue in any case: every append and claim carries the version it was made for.
func (b *Broker) Configure(ctx context.Context, req ConfigureRequest) (ConfigureAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, dbTimeout)
	defer cancel()
	if !storableName(req.Queue) {
		return ConfigureAnswer{}, errName
	}
	if err := b.admitOptions(ctx, req.Options); err != nil {
		return ConfigureAnswer{}, unreachable(err)
	}
	key := queueKey{req.Tenant, req.Queue}
	if err := b.admitConfigured(ctx, key); err != nil {
		return ConfigureAnswer{}, unreachable(err)
	}
	ctx = pg.OneHistory(ctx)
	fresh := newQueue(key)
	fresh.Namespace, fresh.Task = "", ""
	var ignored []string
	var before []byte
	row, err := b.writeQueue(ctx, fresh, func(tx pg.ConfigureTx, stored pg.Queue, created bool) (pg.Queue, error) {
		if req.CreateOnly && !created {
			return stored, ErrQueueExists
		}
		if req.IfVersion != 0 && (created || stored.Version != req.IfVersion) {
			return stored, ErrVersionConflict
		}
		if req.Replace {
			stored.Namespace, stored.Task = "", ""
		}
		if req.Namespace != nil {
			stored.Namespace = storableText(*req.Namespace)
		}
		if req.Task != nil {
			stored.Task = storableText(*req.Task)
		}
		before = stored.Options
		var err error
		sent := b.config.QueueDefaults.values().For(req.Options, created, req.Replace)
		stored.Options, ignored, err = mergeOptions(stored.Options, created, req.Replace, sent)
		if err != nil {
			return stored, err
		}
		return stored, checkKeyPartitions(ctx, tx, before, stored.Options)
	})
	if err != nil {
		return ConfigureAnswer{}, unreachable(err)
	}
	b.catalog.invalidate(key)
	q := b.catalog.store(pg.HistoryOf(ctx), row, b.catalog.generation(key))
	b.watch.reconfigured(&req.Tenant, req.Queue)
	b.hints.Invalidate(req.Tenant, req.Queue, row.Version)
	return ConfigureAnswer{
		QueueID: q.wire, Namespace: q.namespace, Task: q.task, Options: q.options.Echo(), OptionsVersion: q.version,
		Ignored: ignored, Warnings: optionWarnings(before, &q.options, req.Options),
	}, nil
}

// admitOptions refuses options that a live broker does not know. One that starts later is the operator's matter: the option
// survives it, and finalize shuts it out.
func (b *Broker) admitOptions(ctx context.Context, sent map[string]any) error {
	if err := b.admitCompaction(ctx, sent); err != nil {
		return err
	}
	if err := b.admitSizeLimit(ctx, sent); err != nil {
		return err
	}
	if err := b.admitStorage(ctx, sent); err != nil {
		return err
	}

	names, step := options.Youngest(sent)
	if len(names) == 0 {
		return nil
	}
	live, err := b.db.LiveBrokers(ctx)
	if err != nil {
		return err
	}
	refused := &OptionNotKnownError{Options: names}
	for _, other := range live {
		if other.Build.Knows < step {
			refused.Brokers = append(refused.Brokers, other.Name+" ("+other.Build.Version+")")
		}
	}
	if len(refused.Brokers) > 0 {
		return refused
	}
	if !slices.Contains(names, "deliveryLimit") {
		return nil
	}
	version, err := b.db.SchemaVersion(ctx)
	if err == nil && version < options.Since["deliveryLimit"] {
		return ErrNotFinalized
	}
	return err
}

// admitConfigured counts a queue that a configure is about to make.
func (b *Broker) admitConfigured(ctx context.Context, key queueKey) error {
	q, err := b.catalog.find(pg.InHistory(ctx, 0), key) // the caller does not rely on the row
	if err != nil || q != nil {
		return err
	}
	return b.limits.Admit(ctx, key.tenant, pg.TenantCounts{Queues: 1})
}

// DeleteQueue removes a queue with all it holds; its segments are purged later. Dead letters go first and in batches, because
// what comes then locks the queue, its partitions and their cursors: a failure leaves the queue, with fewer of them.
func (b *Broker) DeleteQueue(ctx context.Context, tenant uuid.UUID, name string) (existed bool, err error) {
	ctx = pg.OneHistory(ctx)
	if !storableName(name) {
		return false, nil
	}
	row, err := b.currentRow(ctx, pg.QueueName{Tenant: tenant, Name: name})
	if err != nil {
		return false, err
	}
	return b.deleteQueue(ctx, tenant, name, row)
}

// deleteQueue spares a queue whose row ID is not only.
func (b *Broker) deleteQueue(ctx context.Context, tenant uuid.UUID, name string, only int64) (existed bool, err error) {
	if _, err := b.deleteDeadLetters(ctx, pg.QueueName{Tenant: tenant, Name: name}, only, nil); err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	id, err := b.db.DeleteQueueRow(ctx, pg.QueueName{Tenant: tenant, Name: name}, only)
	if err != nil {
		return false, unreachable(err)
	}
	b.catalog.invalidate(queueKey{tenant, name})
	if id == 0 {
		return false, nil
	}
	b.watch.queueGone(id)
	b.hints.Invalidate(tenant, name, 0)
	b.cancelHeldTimers(ctx, pg.QueueName{Tenant: tenant, Name: name}, id)
	return true, nil
}
