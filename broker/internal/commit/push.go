package commit

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/google/uuid"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/dedup"
	"waggle/broker/segment"
	"waggle/broker/wireid"
	"waggle/fault"
	"waggle/internal/lib/budget"
	"waggle/pg"
)

// Batch is what one request appends to one partition, all or none. Within this package it is also called a group. A
// lane owns it from its submission until it calls done.
type Batch struct {
	queue     *catalog.Queue
	partition *catalog.Partition
	records   []*pushRecord
	bytes     int
	tries     int
	placed    int // how often its queue or partition had to be found again
	// probes holds what the database said of hashes that the window could not decide; probed is the offset below
	// which it was asked.
	probes map[segment.Hash]*dedup.Place
	probed int64
	done   func()
	// check is set for a group of a bundle, which goes through the lane only to be compared with what is stored.
	check *windowCheck
	// joined holds the encoded records one after another, when they are all of their request.
	joined []byte
	// ahead holds all records, packed by the request already; nil for a small group, and for one of which not all is
	// appended.
	ahead *segment.Builder
	// kept is how many records are no duplicates, as far as is known.
	kept int
	// span is that of the request, nil if it is not traced.
	span trace.Span
	// cause is set when the group has failed.
	cause    fault.Cause
	requires requirements
	// independent is set if the records come from several requests and may repeat a transaction ID.
	independent bool
	// dedupSince shortens the deduplication window: what was stored before this Unix microsecond is no original.
	dedupSince int64
	// produced takes the place of records in a group that comes from Produce.
	produced *producedGroup
	// upload is set if the records are in the object store already.
	upload *upload
}

// Target returns the queue and the partition to which the batch will be appended.
func (g *Batch) Target() (*catalog.Queue, *catalog.Partition) { return g.queue, g.partition }

// pushRecord is one message on its way into the log. Followers are further items with the same transaction id.
type pushRecord struct {
	encoded   []byte
	hash      segment.Hash
	result    *PushResult
	followers []*PushResult
	// derived is set when the transaction id reads as a message id; derivedAt is the record that it names, once asked.
	derived      *wireid.Place
	derivedAt    *dedup.Place
	derivedAsked bool
	// decrypted is PushItem.Decrypted.
	decrypted bool
	// leader is a record of another group in the same flush that has the same transaction id and came first.
	leader *pushRecord
}

func (r *pushRecord) queued(id uuid.UUID) {
	r.result.MessageID, r.result.Status = id, Queued
	if r.hash == (segment.Hash{}) {
		r.result.TransactionID = id.String()
	}
	r.follow(id, Duplicate)
}

func (r *pushRecord) duplicate(id uuid.UUID) {
	r.result.MessageID, r.result.Status = id, Duplicate
	r.follow(id, Duplicate)
}

func (r *pushRecord) failed(cause fault.Cause) {
	id, err := uuid.NewV7()
	if err != nil {
		id = uuid.New()
	}
	r.result.MessageID, r.result.Status = id, Failed
	if r.hash == (segment.Hash{}) {
		r.result.TransactionID = id.String()
	}
	r.follow(id, Failed)
	r.result.setCause(cause)
	for _, f := range r.followers {
		f.setCause(cause)
	}
}

func (r *pushRecord) follow(id uuid.UUID, status PushStatus) {
	for _, f := range r.followers {
		f.MessageID, f.Status = id, status
	}
}

// fail marks every record as failed because of err, and completes the group.
func (g *Batch) fail(err error) {
	g.cause = contract.CauseOf(err)
	for _, r := range g.records {
		r.failed(g.cause)
	}
	g.done()
}

// Push stores the items, and returns their results at the same indexes. The items of one partition are stored all or
// none. Push returns when each is durable or has failed; ctx bounds only the wait for admission capacity.
func (svc *Service) Push(ctx context.Context, tenant uuid.UUID, producerSub string, items []PushItem) []PushResult {
	results := make([]PushResult, len(items))
	bytes := SizeOf(items)
	room, ok := svc.Admit(ctx, bytes)
	if !ok {
		svc.log.Warn("push refused: the write buffer is full", zap.String("code", "WG0401"), zap.Int("bytes", bytes))
		refuseAll(items, results)
		svc.metrics.pushed(results)
		return results
	}
	defer room.Release()
	if hasMetadata(items) || svc.redirects(tenant, items) {
		svc.pushRouted(ctx, tenant, producerSub, items, results, MaxAttempts)
	} else {
		svc.store(ctx, tenant, groupItems(items, results, producerSub))
		svc.pushRerouted(ctx, tenant, producerSub, items, results, MaxAttempts)
	}
	svc.metrics.pushed(results)
	return results
}

// store sends the groups to their lanes and waits for the results.
func (svc *Service) store(ctx context.Context, tenant uuid.UUID, groups []*namedGroup) {
	ready := svc.resolveCached(tenant, groups)
	if ready == nil {
		setup, cancel := context.WithTimeout(svc.pushContext(), svc.timing.Database)
		ready = svc.resolveGroups(setup, tenant, groups)
		cancel()
	}
	var pending sync.WaitGroup
	pending.Add(len(ready))
	span := svc.spans.Of(ctx)
	for _, g := range ready {
		g.done, g.span = pending.Done, span
		g.packAhead()
	}
	svc.submit(ctx, ready...)
	pending.Wait()
	for _, g := range ready {
		if g.cause.Reason != fault.QueueFull && g.cause != ErrReroute {
			g.queue.Activity.CountPush(len(g.records))
		}
	}
}

func refuseAll(items []PushItem, results []PushResult) {
	for i := range items {
		results[i].TransactionID = items[i].TransactionID
		r := pushRecord{result: &results[i]}
		if items[i].HasTransactionID {
			r.hash = segment.HashOf(items[i].TransactionID)
		}
		r.failed(contract.ErrOverloaded)
	}
}

// packedAhead is how many bytes of records a request packs itself. Smaller groups shrink more together with others, in
// the lane.
const packedAhead = 16 << 10

// packAhead compresses a large group before it goes to its lane, which does one thing at a time for all its partitions.
func (g *Batch) packAhead() {
	if g.bytes < packedAhead || g.bytes > segment.MaxBytes || len(g.records) > segment.MaxRecords ||
		g.queue.Options.EncryptionEnabled {
		return
	}
	if g.joined != nil {
		g.ahead = segment.Over(g.joined, len(g.records))
		for _, r := range g.records {
			g.ahead.Take(len(r.encoded), r.hash)
		}
	} else {
		g.ahead = &segment.Builder{}
		g.ahead.Grow(len(g.records), g.bytes)
		for i, r := range g.records {
			g.ahead.AppendEncoded(r.encoded, r.hash)
			r.encoded = g.ahead.Encoded(i) // the copy that stays
		}
	}
	stateOf(g.partition).packer.Pack(g.ahead, g.queue.Format)
}

type namedGroup struct {
	queue, partition string
	Batch
	leaders map[segment.Hash]*pushRecord
}

// recordOverhead is about what the stored form of a record adds to payload and transaction id.
const recordOverhead = 16

// SizeOf estimates the admission capacity that the items need.
func SizeOf(items []PushItem) int {
	n := 0
	for i := range items {
		n += len(items[i].Payload) + len(items[i].Metadata) + len(items[i].TransactionID) + recordOverhead
	}
	return n
}

// groupItems sorts the items into their groups and encodes them, all into one piece of memory.
func groupItems(items []PushItem, results []PushResult, producerSub string) []*namedGroup {
	size := SizeOf(items) + len(items)*len(producerSub)
	e := encoding{producerSub: producerSub, arena: make([]byte, 0, size), records: make([]pushRecord, len(items))}
	var groups []*namedGroup
	var last *namedGroup
	type name struct{ queue, partition string }
	var byName map[name]*namedGroup
	for i := range items {
		item := &items[i]
		if last == nil || last.queue != item.Queue || last.partition != item.Partition {
			var known *namedGroup
			if len(groups) > 0 {
				if byName == nil {
					byName = map[name]*namedGroup{{last.queue, last.partition}: last}
				}
				known = byName[name{item.Queue, item.Partition}]
			}
			if last = known; last == nil {
				last = &namedGroup{queue: item.Queue, partition: item.Partition}
				groups = append(groups, last)
				if byName != nil {
					byName[name{item.Queue, item.Partition}] = last
				}
			}
		}
		last.add(&e, items[i:], &results[i])
	}
	// What is kept of them later keeps all of their memory, so little of it may be waste.
	if len(groups) == 1 && cap(e.arena)-len(e.arena) <= len(e.arena)/8 {
		groups[0].joined = e.arena
	}
	return groups
}

// encoding is the memory that the records of one request share.
type encoding struct {
	// id is that of the next record, or zero to derive it from the position.
	id          uuid.UUID
	producerSub string
	arena       []byte
	records     []pushRecord
}

func (e *encoding) next(item *PushItem, hash segment.Hash, result *PushResult) *pushRecord {
	record := segment.Record{
		ID: e.id, ProducerSub: e.producerSub, TraceID: item.TraceID, Payload: item.Payload, Metadata: item.Metadata,
	}
	if item.HasTransactionID {
		record.TransactionID = &item.TransactionID
	}
	begin := len(e.arena)
	e.arena = segment.AppendRecord(e.arena, &record)
	r := &e.records[0]
	e.records = e.records[1:]
	r.encoded, r.hash, r.result = e.arena[begin:len(e.arena):len(e.arena)], hash, result
	r.decrypted = item.Decrypted
	if item.HasTransactionID && len(item.TransactionID) == 36 && item.TransactionID[14] == '7' {
		r.derived = contract.ParseMessageID(item.TransactionID)
	}
	return r
}

// run is how many items from the first on are of one group.
func run(items []PushItem) int {
	n := 1
	for n < len(items) && items[n].Queue == items[0].Queue && items[n].Partition == items[0].Partition {
		n++
	}
	return n
}

// add encodes the first of the items, or makes it follow the first of the group with its transaction id. The others
// are still to come, to this group or to another.
func (g *namedGroup) add(e *encoding, items []PushItem, result *PushResult) {
	item := &items[0]
	if g.records == nil {
		g.records = make([]*pushRecord, 0, run(items))
	}
	var hash segment.Hash
	if item.HasTransactionID {
		result.TransactionID = item.TransactionID
		hash = segment.HashOf(item.TransactionID)
		if leader := g.leaders[hash]; leader != nil {
			leader.followers = append(leader.followers, result)
			return
		}
	}
	r := e.next(item, hash, result)
	g.requires.add(item)
	if item.HasTransactionID && (len(items) > 1 || g.leaders != nil) {
		if g.leaders == nil {
			g.leaders = make(map[segment.Hash]*pushRecord, cap(g.records))
		}
		g.leaders[hash] = r
	}
	g.records = append(g.records, r)
	g.bytes += len(r.encoded)
}

func failGroups(groups []*namedGroup, err error) {
	for _, g := range groups {
		g.done = func() {}
		g.fail(err)
	}
}

func firstCause(groups []*namedGroup) (cause fault.Cause) {
	for _, g := range groups {
		cause = cmp.Or(cause, g.cause)
	}
	return cause
}

// resolveGroups finds or makes queues and partitions. Groups that cannot be stored are failed and left out.
func (svc *Service) resolveGroups(ctx context.Context, tenant uuid.UUID, groups []*namedGroup) []*Batch {
	if ready := svc.resolveCached(tenant, groups); ready != nil {
		return ready
	}
	groups = svc.failUnstorable(groups)
	for _, g := range groups {
		if q := svc.catalog.Cached(catalog.QueueKey{Tenant: tenant, Name: g.queue}); q != nil && svc.codec.LacksKey(q) {
			svc.catalog.Evict(q) // another broker may have switched it off; no flush would tell, as none is sent
		}
	}

	var cause fault.Cause
	err := svc.db.Reloading(ctx, func(ctx context.Context) (err error) {
		groups, cause, err = svc.findPlaces(ctx, tenant, groups)
		return err
	})
	if err != nil {
		failGroups(groups, err)
		return nil
	}

	var ready []*Batch
	groups = slices.DeleteFunc(groups, func(g *namedGroup) bool {
		switch {
		case g.Batch.queue == nil || g.Batch.partition == nil:
			return false
		case svc.codec.LacksKey(g.Batch.queue):
			g.done = func() {}
			g.fail(ErrNoKey)
		default:
			ready = append(ready, &g.Batch)
		}
		return true
	})
	if len(groups) > 0 {
		svc.log.Warn("push failed in part: queues or partitions could not be created",
			zap.String("code", "WG0405"), zap.Int("groups", len(groups)))
	}
	failGroups(groups, cause)
	return ready
}

// findPlaces sets the queues and partitions of the groups. It returns the groups that it has not failed, and the reason
// why some of those may have no place.
func (svc *Service) findPlaces(ctx context.Context, tenant uuid.UUID, groups []*namedGroup,
) (left []*namedGroup, cause fault.Cause, err error) {
	keys := make([]catalog.QueueKey, len(groups))
	for i, g := range groups {
		g.Batch.queue, g.Batch.partition = nil, nil
		keys[i] = catalog.QueueKey{Tenant: tenant, Name: g.queue}
	}

	cause = contract.ErrContention
	// A queue that vanishes between the two steps is made once more.
	for range MaxAttempts {
		queues, err := svc.catalog.Ensure(ctx, keys)
		if err != nil && !errors.Is(err, contract.ErrLimit) {
			if !pg.HistoryEnded(err) { // otherwise the push looks again
				svc.log.Error("push failed: could not find or create its queues",
					zap.String("code", "WG0402"), zap.Error(err))
			}
			return groups, cause, err
		}
		groups = failMisdirected(tenant, groups, queues)
		names := make([]catalog.PartitionKey, 0, len(groups))
		for _, g := range groups {
			if q := queues[catalog.QueueKey{Tenant: tenant, Name: g.queue}]; q != nil {
				g.Batch.queue = q
				names = append(names, catalog.PartitionKey{QueueID: q.ID, Name: g.partition})
			}
		}
		partitions, err2 := svc.catalog.EnsurePartitions(ctx, tenant, names)
		if err2 != nil && !errors.Is(err2, contract.ErrLimit) {
			if !pg.HistoryEnded(err2) {
				svc.log.Error("push failed: could not find or create its partitions",
					zap.String("code", "WG0403"), zap.Error(err2))
			}
			return groups, cause, err2
		}
		complete := true
		for _, g := range groups {
			if g.Batch.queue == nil {
				complete = false
				continue
			}
			g.Batch.partition = partitions[catalog.PartitionKey{QueueID: g.Batch.queue.ID, Name: g.partition}]
			if g.Batch.partition == nil && err2 == nil {
				complete = false
				svc.catalog.Evict(g.Batch.queue)
			}
		}
		if limited := errors.Join(err, err2); limited != nil {
			svc.log.Warn("push failed in part: a limit of the tenant is reached",
				zap.String("code", "WG0404"), zap.Stringer("tenant", tenant), zap.Error(limited))
			cause = errPushLimit
			break
		}
		if complete {
			break
		}
	}
	return groups, cause, nil
}

// failUnstorable fails the groups whose names storage cannot hold, so that they do not spoil the statement of the rest.
func (svc *Service) failUnstorable(groups []*namedGroup) []*namedGroup {
	kept := groups[:0]
	for _, g := range groups {
		if contract.ValidName(g.queue) && contract.ValidName(g.partition) {
			kept = append(kept, g)
			continue
		}
		svc.log.Warn("push failed: a name cannot be stored", zap.String("code", "WG0406"), zap.Error(contract.ErrName))
		failGroups([]*namedGroup{g}, ErrName)
	}
	return kept
}

// resolveCached serves the usual case: every queue and partition is remembered and takes what this broker can store.
// Nil otherwise.
func (svc *Service) resolveCached(tenant uuid.UUID, groups []*namedGroup) []*Batch {
	ready := make([]*Batch, len(groups))
	for i, g := range groups {
		q := svc.catalog.Cached(catalog.QueueKey{Tenant: tenant, Name: g.queue})
		if q == nil || svc.codec.LacksKey(q) {
			return nil
		}
		p := svc.catalog.CachedPartition(catalog.PartitionKey{QueueID: q.ID, Name: g.partition})
		if p == nil {
			return nil
		}
		g.Batch.queue, g.Batch.partition = q, p
		ready[i] = &g.Batch
	}
	return ready
}

// Admit waits for admission capacity, and reports false after Timing.Admission. Release the hold after the commit.
func (svc *Service) Admit(ctx context.Context, bytes int) (budget.Hold, bool) {
	hold := svc.room.NewHold()
	admitted := svc.Readmit(ctx, &hold, int64(bytes))
	return hold, admitted
}

// Readmit is Admit for a hold that has been released.
func (svc *Service) Readmit(ctx context.Context, hold *budget.Hold, bytes int64) bool {
	return hold.Resize(ctx, bytes, svc.timing.Admission) == nil
}
