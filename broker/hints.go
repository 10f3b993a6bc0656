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
	b.logs.Hint(tenant, queue, partition)
	queues := w.woken(tenant, queue, partition)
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
	b.watch.cursorsHinted(tenant, queue, group)
}

// HandleInvalidation drops what is remembered of a queue's options, and looks whether its cursors were moved.
func (b *Broker) HandleInvalidation(tenant *uuid.UUID, queue string) {
	if tenant == nil {
		b.catalog.invalidateName(queue)
	} else {
		b.catalog.invalidate(queueKey{*tenant, queue})
	}
	b.watch.reconfigured(tenant, queue)
	b.logs.Hint(tenant, queue, "")
}

// Repair makes up for hints that may have been lost.
func (b *Broker) Repair() {
	b.logs.PollSoon()
	b.watch.requestPoll()
}
