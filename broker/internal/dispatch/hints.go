package dispatch

import (
	"context"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/pg"
)

// HandlePushWake is HandleWake for all consumers but the groups in Claimed.
func (w *Dispatcher) HandlePushWake(wake contract.PushWake) {
	if wake.Trace != nil && w.spans != nil {
		defer w.spans.StartWake(w.crew.Context(), wake).End()
	}
	w.handleWake(&wake.Tenant, wake.Queue, wake.Partition, wake.Claimed)
}

// HandleWake takes a peer's notice that a partition may have messages. A nil tenant means every tenant with that queue,
// and an empty partition the whole queue. A needless wake costs one empty claim or poll.
func (w *Dispatcher) HandleWake(tenant *uuid.UUID, queue, partition string) {
	w.handleWake(tenant, queue, partition, nil)
}

func (w *Dispatcher) handleWake(tenant *uuid.UUID, queue, partition string, claimed []int64) {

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
func (w *Dispatcher) touchUnknown(keys []catalog.PartitionKey, claimed []int64) {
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

// HandleCursorsMoved takes a peer's notice of a seek or a deletion, and polls if pops are waiting. An empty group means
// any group of the queue.
func (w *Dispatcher) HandleCursorsMoved(tenant *uuid.UUID, queue, group string) {
	w.cursorsHinted(tenant, queue, group)
}

// HandleInvalidation takes a peer's notice that a queue has changed. It evicts the cached options, and polls if pops
// are waiting.
func (w *Dispatcher) HandleInvalidation(tenant *uuid.UUID, queue string) {
	if tenant == nil {
		w.catalog.InvalidateName(queue)
	} else {
		w.catalog.Invalidate(catalog.QueueKey{Tenant: *tenant, Name: queue})
	}
	w.reconfigured(tenant, queue)
	w.logs.Hint(tenant, queue, "")
}

// Repair polls the database soon, because notifications may have been lost.
func (w *Dispatcher) Repair() {
	w.logs.PollSoon()
	w.requestPoll()
}

// CursorsMoved reloads a group's ready set after a seek, or drops it if the group is gone, and tells the peers.
func (w *Dispatcher) CursorsMoved(tenant uuid.UUID, queue, group string, moved pg.Moved, gone bool) {
	w.reloadSet(namedSet{moved.Queue, group}, moved.Generation, gone)
	w.hints.CursorsMoved(tenant, queue, group)
}

// GroupLimitsChanged makes all brokers read the queue's options again.
func (w *Dispatcher) GroupLimitsChanged(ctx context.Context, key catalog.QueueKey, queue int64) {
	w.catalog.Invalidate(key)
	q, err := w.catalog.Reload(ctx, queue)
	if err != nil || q == nil {
		return // claims and polls notice the new version
	}
	w.QueueChanged(key, q.Version)
}

const maxUnknown = 4

// QueueChanged tells the waiting pops of this broker, and the peers, that a queue's options have a new version.
func (w *Dispatcher) QueueChanged(key catalog.QueueKey, version int64) {
	w.reconfigured(&key.Tenant, key.Name)
	w.hints.Invalidate(key.Tenant, key.Name, version)
}
