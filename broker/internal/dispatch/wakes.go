package dispatch

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/dispatch/readyset"
	"waggle/broker/internal/process"
	"waggle/pg"
)

// maxLookups bounds the concurrent lookups of partitions that wakes have named. Further wakes request a poll.
const maxLookups = 4

// Wakes applies the peers' hints to the ready sets, and announces this broker's own changes. A nil tenant in a hint
// means every tenant that has the queue. It is safe for concurrent use.
type Wakes struct {
	d          *Dispatcher
	spans      *process.Spans
	onInterest func(tenant uuid.UUID, queue string)
	// lookups is a semaphore.
	lookups chan struct{}
}

func newWakes(d *Dispatcher, config Config) *Wakes {
	return &Wakes{d: d, spans: config.Spans, onInterest: config.Interested, lookups: make(chan struct{}, maxLookups)}
}

// HandlePushWake is HandleWake for all consumers but the groups in Claimed.
func (w *Wakes) HandlePushWake(wake contract.PushWake) {
	if wake.Trace != nil && w.spans != nil {
		defer w.spans.StartWake(w.d.tasks.Context(), wake).End()
	}
	w.handleWake(&wake.Tenant, wake.Queue, wake.Partition, pushed{except: wake.Claimed, message: wake.Message})
}

// HandleWake takes a peer's notice that a partition may have messages. An empty partition means the whole queue. A
// needless wake costs one empty claim or poll.
func (w *Wakes) HandleWake(tenant *uuid.UUID, queue, partition string) {
	w.handleWake(tenant, queue, partition, pushed{})
}

// pushed is what a wake says of its push. The zero value says nothing.
type pushed struct {
	// except are the groups that need no wake.
	except  []int64
	message delivery.Announcement
}

func (w *Wakes) handleWake(tenant *uuid.UUID, queue, partition string, push pushed) {
	d := w.d
	d.logs.Hint(tenant, queue, partition)

	d.mu.Lock()
	for key := range d.newQueues.missing.Matching(tenant, queue) {
		if tenant != nil {
			d.newQueues.missing.Appeared(key)
		} else {
			d.poller.PollSoon() // it may be another tenant's
		}
	}
	queues := d.sets.queuesNamed(tenant, queue)
	if partition == "" && len(queues) > 0 {
		d.pollSoon()
	}
	d.unlock()

	if partition == "" {
		d.metrics.wakes["queue"].Add(float64(len(queues)))
		return
	}
	d.metrics.wakes["partition"].Add(float64(len(queues)))

	var unknown []catalog.PartitionKey
	for _, id := range queues {
		key := catalog.PartitionKey{QueueID: id, Name: partition}
		if p := d.catalog.CachedPartition(key); p != nil {
			w.wake(p, push)
		} else {
			unknown = append(unknown, key)
		}
	}
	if len(unknown) > 0 {
		w.wakeUnknown(unknown, push)
	}
}

// wake offers the partition to every group of its queue that needs it.
func (w *Wakes) wake(p *catalog.Partition, push pushed) {
	w.d.mu.Lock()
	defer w.d.unlock()
	for _, s := range w.d.setsOf(p.History, p.QueueID) {
		if !slices.Contains(push.except, s.key.group) {
			s.mode.woken(p, push.message)
			s.dispatch()
		}
	}
}

// wakeUnknown finds the partitions of one wake in the background, with one statement.
func (w *Wakes) wakeUnknown(keys []catalog.PartitionKey, push pushed) {
	select {
	case w.lookups <- struct{}{}:
	default:
		w.Repair()
		return
	}

	d := w.d
	hasStarted := d.tasks.Go(func() {
		defer func() { <-w.lookups }()
		ctx, cancel := context.WithTimeout(d.tasks.Context(), d.timing.Database)
		defer cancel()

		found, err := d.catalog.FindPartitions(ctx, keys)
		if err != nil || len(found) == 0 {
			w.Repair()
			return
		}
		for _, p := range found {
			w.wake(p, push)
		}
	})
	if !hasStarted {
		<-w.lookups
	}
}

// HandleCursorsMoved takes a peer's notice of a seek or a deletion, and polls if pops are waiting. An empty group means
// any group of the queue.
func (w *Wakes) HandleCursorsMoved(tenant *uuid.UUID, queue, group string) {
	d := w.d
	d.mu.Lock()
	defer d.unlock()
	for _, id := range d.sets.queuesNamed(tenant, queue) {
		if group == "" || d.sets.byName[setName{id, group}] != nil {
			d.pollSoon()
			return
		}
	}
}

// HandleInvalidation takes a peer's notice that a queue has changed. It evicts the cached options, and polls if pops
// are waiting.
func (w *Wakes) HandleInvalidation(tenant *uuid.UUID, queue string) {
	if tenant == nil {
		w.d.catalog.InvalidateName(queue)
	} else {
		w.d.catalog.Invalidate(catalog.QueueKey{Tenant: *tenant, Name: queue})
	}
	w.doubtOptions(tenant, queue)
	w.d.logs.Hint(tenant, queue, "")
}

// doubtOptions tries delayed partitions again, because the delay may be shorter now.
func (w *Wakes) doubtOptions(tenant *uuid.UUID, queue string) {
	d := w.d
	d.mu.Lock()
	defer d.unlock()
	for _, id := range d.sets.queuesNamed(tenant, queue) {
		d.pollSoon()
		for _, s := range d.sets.byQueue[id] {
			s.mode.notice(groupChanged)
			s.partitions.MoveAll(readyset.Delayed, readyset.Suspect)
			s.dispatch()
		}
	}
}

// Repair polls the database soon, because hints may have been lost.
func (w *Wakes) Repair() {
	w.d.logs.PollSoon()
	w.d.mu.Lock()
	defer w.d.unlock()
	w.d.pollSoon()
}

// CursorsMoved reloads a group's ready set after a seek, or drops it if the group is gone, and tells the peers.
func (w *Wakes) CursorsMoved(tenant uuid.UUID, queue, group string, moved pg.Moved, isGone bool) {
	d := w.d
	d.mu.Lock()
	s := d.sets.byName[setName{moved.Queue, group}]
	switch {
	case s == nil:
	case isGone:
		s.drop(contract.ErrGone)
	default:
		s.group.Generation = max(s.group.Generation, moved.Generation)
		s.reload()
		s.dispatch()
	}
	d.unlock()

	d.hints.CursorsMoved(tenant, queue, group)
}

// GroupLimitsChanged makes all brokers read the queue's options again.
func (w *Wakes) GroupLimitsChanged(ctx context.Context, key catalog.QueueKey, queue int64) {
	w.d.catalog.Invalidate(key)
	q, err := w.d.catalog.Reload(ctx, queue)
	if err != nil || q == nil {
		return // claims and polls notice the new version
	}
	w.QueueChanged(key, q.Version)
}

// QueueChanged tells the waiting pops of this broker, and the peers, that a queue's options have a new version.
func (w *Wakes) QueueChanged(key catalog.QueueKey, version int64) {
	w.doubtOptions(&key.Tenant, key.Name)
	w.d.hints.Invalidate(key.Tenant, key.Name, version)
}

// EachInterest calls yield for each queue whose wakes this broker needs, because it has recent pops or fetches for it.
func (w *Wakes) EachInterest(yield func(tenant uuid.UUID, queue string)) {
	d := w.d
	d.mu.Lock()
	keys := slices.Collect(d.sets.queueIDs.Keys())
	keys = slices.AppendSeq(keys, d.newQueues.missing.Keys())
	d.unlock()

	for _, key := range keys {
		yield(key.Tenant, key.Name)
	}
	for _, name := range d.logs.Queues() {
		yield(name.Tenant, name.Queue)
	}
}

// Interested says that this broker needs the queue's wakes from now on.
func (w *Wakes) Interested(key catalog.QueueKey) {
	if w.onInterest != nil {
		w.onInterest(key.Tenant, key.Name)
	}
}

// InterestAnnounced catches up once the peers know of a new interest. It polls for their earlier pushes, and checks the
// leases that they may have released.
func (w *Wakes) InterestAnnounced() {
	d := w.d
	d.logs.PollSoon()
	d.mu.Lock()
	defer d.unlock()

	needsPoll := d.waiting > 0 || !d.newQueues.missing.IsEmpty()
	for _, s := range d.sets.byKey {
		if time.Since(s.createdAt) <= d.timing.YoungSetAge {
			needsPoll = true
			s.doubtLeases()
			s.dispatch()
		}
	}
	if needsPoll {
		d.poller.PollNow()
	}
}

// NeedsWake reports whether anything but the claimed groups is interested in the queue.
func (w *Wakes) NeedsWake(tenant uuid.UUID, queue string, claimed []int64) bool {
	d := w.d
	if d.logs.Watches(queue) {
		return true
	}

	d.mu.Lock()
	defer d.unlock()
	queues := d.sets.queuesNamed(&tenant, queue)
	isOther := func(s *ReadySet) bool { return !slices.Contains(claimed, s.key.group) }
	return len(queues) != 1 || slices.ContainsFunc(d.sets.byQueue[queues[0]], isOther)
}
