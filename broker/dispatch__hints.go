package broker

import (
	"context"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/pg"
)

// HandlePushWake is HandleWake for all consumers but the groups in Claimed.
func (w *watch) HandlePushWake(wake contract.PushWake) {
	if wake.Trace != nil && w.spans != nil {
		defer w.spans.StartWake(w.crew.Context(), wake).End()
	}
	w.handleWake(&wake.Tenant, wake.Queue, wake.Partition, wake.Claimed)
}

// HandleWake takes a hint of another broker. Without a tenant it counts for every tenant that has the queue; without a
// partition, for the whole queue. Over-waking costs an empty look.
func (w *watch) HandleWake(tenant *uuid.UUID, queue, partition string) {
	w.handleWake(tenant, queue, partition, nil)
}

func (w *watch) handleWake(tenant *uuid.UUID, queue, partition string, claimed []int64) {

	w.logs.Hint(tenant, queue, partition)
	queues := w.woken(tenant, queue, partition)
	if partition == "" {
		w.metrics.wakes["queue"].Add(float64(len(queues)))
		return
	}
	w.metrics.wakes["partition"].Add(float64(len(queues)))
	var unknown []catalog.PartitionKey
	for _, q := range queues {
		key := catalog.PartitionKey{QueueID: q.ID, Name: partition}
		if p := w.catalog.CachedPartition(key); p != nil {
			w.markHinted(p, claimed...)
		} else {
			unknown = append(unknown, key)
		}
	}
	if len(unknown) > 0 {
		w.touchUnknown(unknown, claimed)
	}
}

// touchUnknown resolves partitions that one hint named and this broker had not met, all with one question: by itself
// while few hints do so, else by a look that finds all of them.
func (w *watch) touchUnknown(keys []catalog.PartitionKey, claimed []int64) {
	select {
	case w.unknown <- struct{}{}:
	default:
		w.Repair()
		return
	}
	started := w.crew.Go(func() {
		defer func() { <-w.unknown }()
		ctx, cancel := context.WithTimeout(w.crew.Context(), w.timing.Database)
		defer cancel()
		found, err := w.catalog.FindPartitions(ctx, keys)
		if err != nil || len(found) == 0 {
			w.Repair()
			return
		}
		for _, p := range found {
			w.markHinted(p, claimed...)
		}
	})
	if !started {
		<-w.unknown
	}
}

// HandleCursorsMoved looks at once whether the cursors of the group, or with an empty name of any group of the queue,
// were moved: their generation tells. Nobody needs the look while nobody is parked here.
func (w *watch) HandleCursorsMoved(tenant *uuid.UUID, queue, group string) {
	w.cursorsHinted(tenant, queue, group)
}

// HandleInvalidation drops what is remembered of a queue's options, and looks whether its cursors were moved.
func (w *watch) HandleInvalidation(tenant *uuid.UUID, queue string) {
	if tenant == nil {
		w.catalog.InvalidateName(queue)
	} else {
		w.catalog.Invalidate(catalog.QueueKey{Tenant: *tenant, Name: queue})
	}
	w.reconfigured(tenant, queue)
	w.logs.Hint(tenant, queue, "")
}

// Repair makes up for hints that may have been lost.
func (w *watch) Repair() {
	w.logs.PollSoon()
	w.requestPoll()
}

// cursorsMoved tells everybody who waits for the group that what they know of it is void.
func (w *watch) cursorsMoved(tenant uuid.UUID, queue, group string, moved pg.Moved, gone bool) {
	w.reloadSet(namedSet{moved.Queue, group}, moved.Generation, gone)
	w.hints.CursorsMoved(tenant, queue, group)
}

// groupLimitsChanged makes all brokers read the queue's options again.
func (w *watch) groupLimitsChanged(ctx context.Context, key catalog.QueueKey, queue int64) {
	w.catalog.Invalidate(key)
	q, err := w.catalog.Reload(ctx, queue)
	if err != nil || q == nil {
		return // claims and polls notice the new version
	}
	w.QueueChanged(key, q.Version)
}

const maxUnknown = 4

// QueueChanged tells the waiting pops of this broker, and the peers, that a queue's options have a new version.
func (w *watch) QueueChanged(key catalog.QueueKey, version int64) {
	w.reconfigured(&key.Tenant, key.Name)
	w.hints.Invalidate(key.Tenant, key.Name, version)
}
