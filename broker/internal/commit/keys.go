package commit

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/options"
	"waggle/broker/segment"
	"waggle/fault"
	"waggle/internal/domain/keyhash"
	"waggle/pg"
)

// Items with metadata depend on their queue's record format, and keyed items on its keyPartitions. They are routed with
// the cached queue. Every append checks the queue's version, and a group that no longer fits the queue is routed again.

var (
	// ErrReroute fails a push that was routed with outdated options. Nothing was stored, and the caller routes it
	// again.
	ErrReroute = fault.Cause{
		Reason: fault.Contention, Detail: "the queue's configuration changed during the push; retry it",
	}
	// ErrDowngrading refuses a message that needs the record format which its queue is leaving.
	ErrDowngrading = fault.Cause{
		Reason: fault.MigrationRequired,
		Detail: "the queue is being downgraded to a record format that cannot hold this message: " +
			"run `waggle migrate queue up` for it",
	}
)

// requirements is what a group of records needs of its queue.
type requirements struct {
	// format is the lowest record format that holds the records.
	format int16
	// keyPartitions is the number that the keys were hashed with, or 0 if no record was routed by key.
	keyPartitions int
	// defaultPartition is where records for the default partition went, or empty if there are none.
	defaultPartition string
	// version, if not 0, is the only version of the queue that may take the records.
	version int64
	// topic says that the queue must have its Kafka mark.
	topic bool
}

func (r requirements) metBy(q *catalog.Queue) bool {
	if r.topic && !q.Options.Topic() {
		return false
	}
	return q.Format >= r.format && r.defaultMetBy(q) && (r.version == 0 || r.version == q.Version) &&
		(r.keyPartitions == 0 || q.Options.Keyed() && q.Options.KeyPartitions == r.keyPartitions)
}

// add includes what a routed item needs.
func (r *requirements) add(item *PushItem) {
	if item.defaulted || item.wantsDefault() {
		r.defaultPartition = item.Partition
	}
	if len(item.Metadata) == 0 {
		return
	}

	r.format = max(r.format, item.Metadata.Format())
	r.keyPartitions = cmp.Or(r.keyPartitions, item.keyPartitions)
}

func hasMetadata(items []PushItem) bool {
	for i := range items {
		if len(items[i].Metadata) > 0 {
			return true
		}
	}
	return false
}

// route returns a copy of the items with the partitions of keyed items filled in, and the error of each queue that
// cannot take them.
func (svc *Service) route(
	ctx context.Context, tenant uuid.UUID, items []PushItem,
) (routed []PushItem, refused map[string]error) {
	routed, refused = slices.Clone(items), map[string]error{}
	var q *catalog.Queue
	for i := range routed {
		item := &routed[i]
		svc.routeDefault(tenant, item)
		if len(item.Metadata) == 0 || refused[item.Queue] != nil {
			continue
		}
		format := item.Metadata.Format()
		if q == nil || q.Name != item.Queue || !q.TakesMetadata(format, item.ByKey) {
			var err error
			q, err = pg.Reloaded(ctx, svc.db, func(ctx context.Context) (*catalog.Queue, error) {
				return svc.metadataQueue(ctx, catalog.QueueKey{Tenant: tenant, Name: item.Queue}, format, item.ByKey)
			})
			if err != nil {
				refused[item.Queue] = err
				continue
			}
		}
		item.routeByKey(q)
	}
	return routed, refused
}

// NeedsWire reports whether a release that ignores the wire members would misread or misroute the item.
func (item *PushItem) NeedsWire() bool {
	_, hasWireKey := item.Metadata.WireKey()
	return item.Metadata.Format() >= segment.WithBinary || item.ByKey && hasWireKey
}

func (item *PushItem) routeByKey(q *catalog.Queue) {
	if key, _ := item.Metadata.RawKey(); item.ByKey {
		item.keyPartitions = q.Options.KeyPartitions
		item.Partition = strconv.Itoa(keyhash.Partition(key, item.keyPartitions))
	}
}

// prepareQueue returns a version of the queue that takes the format, unless it is being downgraded. It returns nil if
// the queue is gone.
func (svc *Service) prepareQueue(
	ctx context.Context, q *catalog.Queue, format int16, byKey bool,
) (prepared *catalog.Queue, err error) {
	err = svc.slots.ForQueue(ctx, q.Activity, func() (err error) {
		prepared = svc.catalog.Newest(q) // the caller before this one may have done it
		if !prepared.TakesMetadata(format, byKey) {
			prepared, err = svc.catalog.Prepare(ctx, q, format, options.Markers(byKey))
		}
		return err
	})
	return prepared, err
}

// metadataQueue finds or creates the queue and prepares it for its first message with metadata, or its first keyed one.
func (svc *Service) metadataQueue(
	ctx context.Context, key catalog.QueueKey, format int16, byKey bool,
) (*catalog.Queue, error) {
	if q := svc.catalog.Cached(key); q != nil && q.TakesMetadata(format, byKey) {
		return q, nil
	}
	if !contract.ValidName(key.Name) {
		return nil, ErrName
	}
	for range MaxAttempts {
		queues, err := svc.catalog.Ensure(ctx, []catalog.QueueKey{key})
		q := queues[key]
		switch {
		case err != nil:
			return nil, err
		case q == nil:
			continue
		case q.TakesMetadata(format, byKey):
			return q, nil
		}

		q, err = svc.prepareQueue(ctx, q, format, byKey)
		switch {
		case err != nil:
			return nil, err
		case q != nil && q.Format < format:
			return nil, ErrDowngrading
		case q != nil && q.TakesMetadata(format, byKey):
			return q, nil
		}
	}
	return nil, contract.ErrContention
}

// pushRouted stores items of which some have metadata. A queue that cannot take metadata fails all its items, which
// keeps their order.
func (svc *Service) pushRouted(
	ctx context.Context, tenant uuid.UUID, producerSub string, items []PushItem, results []PushResult, tries int,
) {
	setup, cancel := context.WithTimeout(svc.pushContext(), svc.timing.Database)
	routed, refused := svc.route(setup, tenant, items)
	cancel()
	svc.store(ctx, tenant, slices.DeleteFunc(groupItems(routed, results, producerSub), func(g *namedGroup) bool {
		if refused[g.queue] != nil {
			failGroups([]*namedGroup{g}, refused[g.queue])
		}
		return refused[g.queue] != nil
	}))
	svc.pushRerouted(ctx, tenant, producerSub, items, results, tries)
}

// pushRerouted stores the items that failed because they were routed with outdated options.
func (svc *Service) pushRerouted(ctx context.Context, tenant uuid.UUID, producerSub string, items []PushItem,
	results []PushResult, tries int,
) {
	var again []PushItem
	var indexes []int
	for i := range results {
		if results[i].Status == Failed && results[i].Cause == ErrReroute {
			again, indexes = append(again, items[i]), append(indexes, i)
		}
	}
	if len(again) == 0 || tries == 1 {
		return
	}
	retried := make([]PushResult, len(again))
	svc.pushRouted(ctx, tenant, producerSub, again, retried, tries-1)
	for k, i := range indexes {
		results[i] = retried[k]
	}
}

// dropMisrouted returns the groups that were routed with outdated options to their requests.
func (p *part) dropMisrouted() {
	p.groups = slices.DeleteFunc(p.groups, func(g *Batch) bool {
		if g.requires.metBy(p.queue) {
			return false
		}
		g.fail(ErrReroute)
		return true
	})
}
