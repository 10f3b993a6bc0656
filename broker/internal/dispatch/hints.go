package dispatch

import (
	"context"
	"slices"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/pg"
)

// HandlePushWake is HandleWake for all consumers but the groups in Claimed.
func (d *Dispatcher) HandlePushWake(wake contract.PushWake) {
	if wake.Trace != nil && d.spans != nil {
		defer d.spans.StartWake(d.tasks.Context(), wake).End()
	}
	d.handleWake(&wake.Tenant, wake.Queue, wake.Partition, wake.Claimed)
}

// HandleWake takes a peer's notice that a partition may have messages. A nil tenant means every tenant with that queue,
// and an empty partition the whole queue. A needless wake costs one empty claim or poll.
func (d *Dispatcher) HandleWake(tenant *uuid.UUID, queue, partition string) {
	d.handleWake(tenant, queue, partition, nil)
}

func (d *Dispatcher) handleWake(tenant *uuid.UUID, queue, partition string, claimed []int64) {
	d.logs.Hint(tenant, queue, partition)
	queues := d.woken(tenant, queue, partition)
	if partition == "" {
		d.metrics.wakes["queue"].Add(float64(len(queues)))
		return
	}
	d.metrics.wakes["partition"].Add(float64(len(queues)))
	var unknown []catalog.PartitionKey
	for _, q := range queues {
		key := catalog.PartitionKey{QueueID: q.ID, Name: partition}
		if p := d.catalog.CachedPartition(key); p != nil {
			d.markHinted(p, claimed...)
		} else {
			unknown = append(unknown, key)
		}
	}
	if len(unknown) > 0 {
		d.touchUnknown(unknown, claimed)
	}
}

// touchUnknown resolves partitions that one hint named and this broker had not met, all with one question: by itself
// while few hints do so, else by a look that finds all of them.
func (d *Dispatcher) touchUnknown(keys []catalog.PartitionKey, claimed []int64) {
	select {
	case d.unknown <- struct{}{}:
	default:
		d.Repair()
		return
	}
	started := d.tasks.Go(func() {
		defer func() { <-d.unknown }()
		ctx, cancel := context.WithTimeout(d.tasks.Context(), d.timing.Database)
		defer cancel()
		found, err := d.catalog.FindPartitions(ctx, keys)
		if err != nil || len(found) == 0 {
			d.Repair()
			return
		}
		for _, p := range found {
			d.markHinted(p, claimed...)
		}
	})
	if !started {
		<-d.unknown
	}
}

// HandleCursorsMoved takes a peer's notice of a seek or a deletion, and polls if pops are waiting. An empty group means
// any group of the queue.
func (d *Dispatcher) HandleCursorsMoved(tenant *uuid.UUID, queue, group string) {
	d.cursorsHinted(tenant, queue, group)
}

// HandleInvalidation takes a peer's notice that a queue has changed. It evicts the cached options, and polls if pops
// are waiting.
func (d *Dispatcher) HandleInvalidation(tenant *uuid.UUID, queue string) {
	if tenant == nil {
		d.catalog.InvalidateName(queue)
	} else {
		d.catalog.Invalidate(catalog.QueueKey{Tenant: *tenant, Name: queue})
	}
	d.reconfigured(tenant, queue)
	d.logs.Hint(tenant, queue, "")
}

// Repair polls the database soon, because notifications may have been lost.
func (d *Dispatcher) Repair() {
	d.logs.PollSoon()
	d.requestPoll()
}

// CursorsMoved reloads a group's ready set after a seek, or drops it if the group is gone, and tells the peers.
func (d *Dispatcher) CursorsMoved(tenant uuid.UUID, queue, group string, moved pg.Moved, gone bool) {
	d.reloadSet(namedSet{moved.Queue, group}, moved.Generation, gone)
	d.hints.CursorsMoved(tenant, queue, group)
}

// GroupLimitsChanged makes all brokers read the queue's options again.
func (d *Dispatcher) GroupLimitsChanged(ctx context.Context, key catalog.QueueKey, queue int64) {
	d.catalog.Invalidate(key)
	q, err := d.catalog.Reload(ctx, queue)
	if err != nil || q == nil {
		return // claims and polls notice the new version
	}
	d.QueueChanged(key, q.Version)
}

const maxUnknown = 4

// QueueChanged tells the waiting pops of this broker, and the peers, that a queue's options have a new version.
func (d *Dispatcher) QueueChanged(key catalog.QueueKey, version int64) {
	d.reconfigured(&key.Tenant, key.Name)
	d.hints.Invalidate(key.Tenant, key.Name, version)
}

// EachInterest calls yield for each queue whose wakes this broker needs, because it has recent pops or fetches for it.
func (d *Dispatcher) EachInterest(yield func(tenant uuid.UUID, queue string)) {
	for _, key := range d.interests() {
		yield(key.Tenant, key.Name)
	}
	for _, name := range d.logs.Queues() {
		yield(name.Tenant, name.Queue)
	}
}

// Interested says that wakes of the queue do something here from now on.
func (d *Dispatcher) Interested(key catalog.QueueKey) {
	if d.onInterest != nil {
		d.onInterest(key.Tenant, key.Name)
	}
}

// InterestAnnounced catches up once the peers know of a new interest. It polls for their earlier pushes, and checks the
// leases that they may have released.
func (d *Dispatcher) InterestAnnounced() {
	d.logs.PollSoon()
	d.announced()
}

// NeedsWake reports whether anything but the claimed groups is interested in the queue.
func (d *Dispatcher) NeedsWake(tenant uuid.UUID, queue string, claimed []int64) bool {
	if d.logs.Watches(queue) {
		return true
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	queues := d.hinted(&tenant, queue)
	isOther := func(s *ReadySet) bool { return !slices.Contains(claimed, s.key.group) }
	return len(queues) != 1 || slices.ContainsFunc(d.byQueue[queues[0].ID], isOther)
}
