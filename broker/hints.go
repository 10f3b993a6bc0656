package broker

import (
	"context"

	"github.com/google/uuid"
)

// PushWake is the hint that follows an append.
type PushWake struct {
	// Tenant owns the queue.
	Tenant uuid.UUID
	// Queue and Partition name where the messages were appended.
	Queue, Partition string
	// Trace is nil unless the push was traced.
	Trace *TracedPush
	// Claimed are the row IDs of the consumer groups for which the sender claims the messages itself.
	Claimed []int64
}

func (b *Broker) hasMesh() bool {
	_, alone := b.hints.(noHints)
	return !alone
}

func (b *Broker) sendPushWake(wake PushWake) {
	switch {
	case b.config.WakePushed != nil:
		b.config.WakePushed(wake)
	case wake.Trace != nil && b.config.WakeTraced != nil:
		b.config.WakeTraced(wake.Tenant, wake.Queue, wake.Partition, *wake.Trace)
	default:
		b.hints.Wake(wake.Tenant, wake.Queue, wake.Partition)
	}
}

// HandlePushWake is HandleWake for all consumers but the groups in Claimed.
func (b *Broker) HandlePushWake(wake PushWake) {
	if wake.Trace != nil && b.spans != nil {
		defer b.spans.woken(b.ctx, wake).End()
	}
	b.handleWake(&wake.Tenant, wake.Queue, wake.Partition, wake.Claimed)
}

// HandleWake takes a hint of another broker. Without a tenant it counts for every tenant that has the queue; without a
// partition, for the whole queue. Over-waking costs an empty look.
func (b *Broker) HandleWake(tenant *uuid.UUID, queue, partition string) {
	b.handleWake(tenant, queue, partition, nil)
}

func (b *Broker) handleWake(tenant *uuid.UUID, queue, partition string, claimed []int64) {
	w := b.watch
	b.tidings.tell(queue)
	b.logWatch.Hint(tenant, queue, partition)
	w.mu.Lock()
	for key := range w.missing.hinted(tenant, queue) {
		if tenant != nil {
			w.appeared(key)
		} else {
			w.lookSoon() // it may be another tenant's
		}
	}
	queues := w.hinted(tenant, queue)
	if partition == "" && len(queues) > 0 {
		w.lookSoon()
	}
	w.mu.Unlock()
	if partition == "" {
		b.metrics.wakes["queue"].Add(float64(len(queues)))
		return
	}
	b.metrics.wakes["partition"].Add(float64(len(queues)))
	var unknown []partitionKey
	for _, q := range queues {
		key := partitionKey{q.id, partition}
		if p := b.catalog.cachedPartition(key); p != nil {
			w.touched(p, claimed...)
		} else {
			unknown = append(unknown, key)
		}
	}
	if len(unknown) > 0 {
		b.touchUnknown(unknown, claimed)
	}
}

// touchUnknown resolves partitions that one hint named and this broker had not met, all with one question: by itself
// while few hints do so, else by a look that finds all of them.
func (b *Broker) touchUnknown(keys []partitionKey, claimed []int64) {
	select {
	case b.unknown <- struct{}{}:
	default:
		b.Repair()
		return
	}
	started := b.spawn(func() {
		defer func() { <-b.unknown }()
		ctx, cancel := context.WithTimeout(b.ctx, dbTimeout)
		defer cancel()
		found, err := b.catalog.findPartitions(ctx, keys)
		if err != nil || len(found) == 0 {
			b.Repair()
			return
		}
		for _, p := range found {
			b.watch.touched(p, claimed...)
		}
	})
	if !started {
		<-b.unknown
	}
}

// HandleCursorsMoved looks at once whether the cursors of the group, or with an empty name of any group of the queue,
// were moved: their generation tells. Nobody needs the look while nobody is parked here.
func (b *Broker) HandleCursorsMoved(tenant *uuid.UUID, queue, group string) {
	w := b.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, q := range w.hinted(tenant, queue) {
		for _, s := range w.byQueue[q.id] {
			if group == "" || s.name == group {
				w.lookSoon()
				return
			}
		}
	}
}

// HandleInvalidation drops what is remembered of a queue's options, and looks whether its cursors were moved.
func (b *Broker) HandleInvalidation(tenant *uuid.UUID, queue string) {
	if tenant == nil {
		b.catalog.invalidateName(queue)
	} else {
		b.catalog.invalidate(queueKey{*tenant, queue})
	}
	b.watch.reconfigured(tenant, queue)
	b.logWatch.Hint(tenant, queue, "")
}

// reconfigured lets delayed messages be tried again, which finds out whether the delay was shortened, and looks whether cursors were moved.
func (w *watch) reconfigured(tenant *uuid.UUID, queue string) {
	var jobs []*claimJob
	w.mu.Lock()
	for _, q := range w.hinted(tenant, queue) {
		w.lookSoon()
		for _, s := range w.byQueue[q.id] {
			if s.messages != nil {
				s.messages.stale = true
			}
			for e := range s.delayed {
				e.become(suspect)
			}
			jobs = append(jobs, w.dispatch(s)...)
		}
	}
	w.mu.Unlock()
	w.send(jobs)
}

// Repair makes up for hints that may have been lost.
func (b *Broker) Repair() {
	b.logWatch.PollSoon()
	b.watch.mu.Lock()
	defer b.watch.mu.Unlock()
	b.watch.lookSoon()
}
