package broker

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"waggle/broker/internal/delivery"
	"waggle/broker/internal/delivery/store"
	"waggle/broker/internal/download"
	"waggle/broker/internal/options"
	"waggle/broker/internal/tail"
	"waggle/internal/domain/tally"
	"waggle/internal/lib/chans"
	"waggle/pg"
)

// trimGroupsEvery is how often cached open messages are evicted.
const trimGroupsEvery = time.Second

// newDeliveryEngine connects key and message delivery to the broker's connections, caches and keys.
func newDeliveryEngine(b *Broker) *delivery.Engine {
	return delivery.New(delivery.Config{
		DB: b.db, Segments: b.tail, Run: b.runRound, Spawn: b.spawn, ErrClosed: errClosed,
		Policy: b.deliveryPolicy, Decode: b.decode, Content: contentAt, Replay: b.replayContent,
		Letter: b.messageLetter, Notify: b.roundEnded, Holdback: &b.clock.holdback, Tick: b.tick,
		Keys: b.config.Keys, CacheBytes: cmp.Or(b.config.OpenMessageBytes, defaultOpenMessageBytes),
		Downloads: download.NewPool(b.ctx, b.config.Objects, b.spawn),
	})
}

// runRound shares the connections of bundles. A round that waits for a long-held lock leaves one to the others.
func (b *Broker) runRound(ctx context.Context, work *pg.Bundle, lockWasHeld bool) (err error) {
	work.Hasty = !lockWasHeld
	run := func() error { return b.db.Bundle(ctx, work) }
	if lockWasHeld {
		err = inTurns(ctx, run, b.joint, b.bundling)
	} else {
		err = b.onAnyConn(ctx, work, run)
	}

	if errors.Is(err, pg.ErrFloor) && b.config.FloorRaised != nil {
		b.config.FloorRaised()
	}
	return err
}

func (b *Broker) deliveryPolicy(group delivery.GroupRef, document []byte) delivery.Policy {
	options, _ := options.Parse(document) // unreadable options count as defaults, as in the catalog
	if group.Name == SQSGroup {
		options.DeliveryLimit = 0 // its consumers retry by letting leases expire
	}
	return delivery.Policy{
		LeaseTime:     time.Duration(max(options.LeaseTime, 1)) * time.Second,
		RetryLimit:    options.RetryLimit,
		Backoff:       func(failures int) time.Duration { return options.Backoff(failures, rand.Float64()) },
		KeepsLetters:  options.KeepsLetters(),
		SealsLetters:  options.EncryptionEnabled || options.EverEncrypted && b.config.Keys.CanSeal(),
		LacksKey:      options.EncryptionEnabled && !b.config.Keys.CanSeal(),
		DeliveryLimit: options.DeliveryLimit,
		Delay:         time.Duration(options.DelayedProcessing) * time.Second,
		Quiet:         time.Duration(options.WindowBuffer) * time.Second,
		Paused:        options.Paused,
		Tiered:        options.EverTiered(),
		SplitsKeys:    group.Name == SQSGroup, // each message of a FIFO group has its own visibility
	}
}

func contentAt(entry *tail.Entry, partition, offset int64) (delivery.Content, error) {
	m, err := messageAt(entry.Segment, int(offset-entry.Base), entry.CreatedAt, offset, partition)
	return delivery.Content(m), err
}

func (b *Broker) replayContent(group delivery.GroupRef, partition int64, stored *store.Replay,
) (delivery.Content, error) {
	place := letterPlace{queue: group.Queue, partition: partition, offset: stored.Offset, group: group.Name}
	metadata, payload, err := b.openLetter(place, stored.Payload, stored.Sealed)
	return delivery.Content{
		ID: stored.MessageID, TransactionID: stored.TransactionID, ProducerSub: stored.ProducerSub,
		CreatedAt: stored.PushedAt.UTC(), Payload: payload, Metadata: metadata,
	}, err
}

func (b *Broker) messageLetter(group delivery.GroupRef, l delivery.Letter) (pg.DeadLetter, error) {
	letter := pg.DeadLetter{
		Queue: group.Queue, Partition: l.Partition, Group: group.Name, Offset: l.Offset, MessageID: l.ID,
		TransactionID: storableText(l.TransactionID), ProducerSub: storableText(l.ProducerSub), Payload: l.Payload,
		Error: l.Cause, RetryCount: l.Failures, PushedAt: l.CreatedAt,
	}
	err := b.encodeLetter(&letter, l.Metadata, l.Sealed)
	return letter, err
}

// roundEnded updates the metrics, and wakes the pops that the round may concern, here and on other brokers.
func (b *Broker) roundEnded(event *delivery.Event) {
	for _, id := range event.Partitions {
		b.touched.add(id)
	}
	if counts := event.Counts; counts != (delivery.Counts{}) {
		b.metrics.deadLetters.Add(float64(counts.DeadLetters))
		b.metrics.poisoned.Add(float64(counts.Poisoned))
		b.metrics.filtered.Add(float64(counts.Filtered))
		b.metrics.cancelled.Add(float64(counts.Cancelled))
		b.metrics.recorded.Add(float64(counts.Recorded))
		b.metrics.isolated.Add(float64(counts.Isolated))
		b.metrics.retryDelays.Add(float64(counts.Delayed))
		b.activities.of(event.Group.Queue).letters.Add(int64(counts.DeadLetters))
		group := tally.Group{Queue: event.Group.Queue, Name: event.Group.Name}
		b.tally.Add(group, tally.Counts{Failed: int64(counts.Failed)})
	}

	b.watch.roundEnded(event)
	if event.Announce == 0 {
		return
	}

	// If the names are not cached, the peers' polls find the change.
	b.catalog.mu.RLock()
	q := b.catalog.byID[event.Group.Queue]
	p := b.catalog.partByID[event.Announce]
	b.catalog.mu.RUnlock()
	if q != nil && p != nil {
		b.hints.Wake(q.tenant, q.name, p.name)
	}
}

func (b *Broker) trimGroups() {
	for now := range chans.Ticks(b.ctx.Done(), trimGroupsEvery) {
		b.delivery.Trim(now)
	}
}

// dropRemoved settles the queue's open messages that are no longer in the log.
func (b *Broker) dropRemoved(ctx context.Context, queue int64) error {
	leased, err := b.delivery.DropTruncated(ctx, queue)
	if leased {
		b.dropRemovedSoon(queue)
	}
	return err
}

// dropRemovedSoon is dropRemoved in the background.
func (b *Broker) dropRemovedSoon(queue int64) {
	b.delivery.Sweep(b.ctx, b.db.CurrentHistory(), queue, nil)
}

// NoteCompacted settles, in the background, the open messages that compaction has removed from one segment of a queue:
// those from base+lows[i] up to, but not including, base+highs[i].
func (b *Broker) NoteCompacted(history pg.History, queue int64, segment pg.Place, lows, highs []int) {
	removals := make([]delivery.Removal, len(lows))
	for i := range removals {
		removals[i].Partition = segment.Partition
		removals[i].Span = delivery.Span{First: segment.Base + int64(lows[i]), End: segment.Base + int64(highs[i])}
	}
	b.delivery.Sweep(b.ctx, history, queue, removals)
}
