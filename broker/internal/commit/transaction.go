package commit

import (
	"context"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/dedup"
	"waggle/broker/segment"
	"waggle/broker/wireid"
	"waggle/fault"
	"waggle/pg"
)

// Tx is the pushes of one transaction, over all its attempts. It is not safe for concurrent use.
//
// Each attempt calls Prepare and Appends before it takes any lock, and Check once the appends have run. Publish follows
// the commit. contract.ErrRetry from any step asks for another attempt.
type Tx struct {
	svc     *Service
	options TxOptions
	// resolve returns the groups to append, before each attempt.
	resolve func(context.Context) ([]*Batch, error)
	// tenant and pushes are set by ItemPushes only.
	tenant uuid.UUID
	pushes []*namedGroup

	// learned has, by partition ID, what attempts in this history found beyond the cached window.
	learned map[int64]*learned
	history pg.History
	// parts and appendings are those of the last attempt.
	parts      []*part
	appendings []pg.Appending
}

// TxOptions say how a transaction stores its pushes. By default, a duplicate rolls it back.
type TxOptions struct {
	// DropDuplicates leaves out the messages that are already stored.
	DropDuplicates bool
	// KeepDuplicates skips deduplication.
	KeepDuplicates bool
	// AlwaysSealed encrypts the messages, whatever the options of their queues are.
	AlwaysSealed bool
}

// ItemPushes returns the pushes of items that are routed as by Push. Publish fills in their results.
func (svc *Service) ItemPushes(
	tenant uuid.UUID, producerSub string, items []PushItem, results []PushResult, options TxOptions,
) *Tx {
	u := &Tx{svc: svc, options: options, tenant: tenant}
	u.resolve = u.resolvePushes
	u.push(items, results, producerSub)
	return u
}

// BatchPushes returns the pushes of the batches that place returns. Each attempt calls place again.
func (svc *Service) BatchPushes(place func(context.Context) ([]*Batch, error), options TxOptions) *Tx {
	return &Tx{svc: svc, options: options, resolve: place}
}

// Prepare creates missing queues and partitions, finds known duplicates, and packs the other messages. The context must
// be bound to a history.
func (u *Tx) Prepare(ctx context.Context) error {
	if now := pg.HistoryOf(ctx); u.learned == nil || u.history != now {
		u.learned, u.history = map[int64]*learned{}, now
	}

	if err := u.build(ctx); err != nil {
		return err
	}
	if err := u.keepSealed(ctx); err != nil {
		return err
	}
	return u.confirm(ctx)
}

// Appends returns the segments in their stored form.
func (u *Tx) Appends() ([]pg.Append, error) {
	var appends []pg.Append
	for _, p := range u.parts {
		for _, s := range p.builders {
			body, err := u.svc.Encode(p.queue, p.partition, s, p.keptSealed)
			if err != nil {
				return nil, err
			}
			appends = append(appends, pg.Append{
				Partition: p.partition.ID, Queue: p.queue.ID, Version: p.queue.Version, Format: p.queue.Format,
				Known: p.known, Count: s.Len(), Size: s.Size(), IDs: s.IDs(), Body: body,
				MaxTimestamp: s.MaxTimestamp(p.queue.Format),
			})
		}
	}
	return appends, nil
}

// Check returns an error unless the transaction has made every append.
func (u *Tx) Check(tx *pg.BundleTx) error {
	u.appendings = tx.Appendings
	for p, a := range u.appended {
		if a != nil && a.Outcome != pg.Appended {
			return u.refusedAppend(p, a)
		}
	}
	return nil
}

// FillResults fills in, after Check, the results that Publish will give if the attempt commits.
func (u *Tx) FillResults() {
	for p, a := range u.appended {
		for _, d := range p.duplicates {
			d.record.duplicate(d.id)
		}
		if a != nil {
			p.fillResults(u.svc, a)
		}
	}
}

// Publish fills in the results, caches the segments, and wakes the consumers.
func (u *Tx) Publish() {
	for p, a := range u.appended {
		for _, d := range p.duplicates {
			d.record.duplicate(d.id)
		}
		if a != nil {
			u.tell(p, a)
			p.publish(u.svc, a, u.history)
		}
	}
}

// appended yields each part with the result of its append, which is nil for a part with only duplicates.
func (u *Tx) appended(yield func(*part, *pg.Appending) bool) {
	next := 0
	for _, p := range u.parts {
		var a *pg.Appending
		if len(p.builders) > 0 {
			a = &u.appendings[next]
			next++
		}
		if !yield(p, a) {
			return
		}
	}
}

type learned struct {
	head       int64
	duplicates map[segment.Hash][16]byte
}

// push adds the items to the bundle. Items that depend on their queue's options are routed again for each attempt.
func (u *Tx) push(items []PushItem, results []PushResult, producerSub string) {
	if !hasMetadata(items) && !anyWantsDefault(items) {
		u.pushes = groupItems(items, results, producerSub)
		return
	}
	u.resolve = func(ctx context.Context) ([]*Batch, error) {
		routed, refused := u.svc.route(ctx, u.tenant, items)
		for _, err := range refused {
			return nil, err
		}
		clear(results)
		u.pushes = groupItems(routed, results, producerSub)
		return u.resolvePushes(ctx)
	}
}

// resolvePushes finds or creates the queues and partitions of pushes.
func (u *Tx) resolvePushes(ctx context.Context) ([]*Batch, error) {
	for _, g := range u.pushes {
		g.cause = fault.Cause{} // of an earlier attempt
	}

	ready := u.svc.resolveGroups(ctx, u.tenant, slices.Clone(u.pushes))
	if len(ready) != len(u.pushes) {
		cause := firstCause(u.pushes)
		if cause == ErrReroute {
			return nil, contract.ErrRetry
		}
		if cause == pg.ErrHistoryChanged {
			return nil, cause
		}
		return nil, &contract.Rollback{
			Reason: contract.ReasonDatabase, Text: "cannot push to a queue or partition: " + cause.Error(),
			Cause: cause,
		}
	}
	return ready, nil
}

// build has the lanes check for duplicates, and fills segments with the new records.
func (u *Tx) build(ctx context.Context) error {
	u.parts = nil

	ready, err := u.resolve(ctx)
	if len(ready) == 0 {
		return err
	}
	span := u.svc.spans.Of(ctx)
	for _, g := range ready {
		g.span = span
		g.forgetLooks()
	}
	if u.options.KeepDuplicates {
		for _, g := range ready {
			g.check = &windowCheck{known: -1}
		}
	} else if err := u.svc.checkWindows(ctx, ready); err != nil {
		return err
	}
	for _, g := range ready {
		if !g.requires.metBy(g.queue) {
			return contract.ErrRetry
		}
		p := &part{
			queue: g.queue, partition: g.partition, groups: []*Batch{g}, known: g.check.known, epoch: g.check.epoch,
		}
		known := u.learned[p.partition.ID]
		if known != nil && p.known >= 0 {
			p.known = max(p.known, known.head)
		}
		for _, r := range g.records {
			id, found := g.check.duplicates[r]
			if !found && known != nil && r.hash != (segment.Hash{}) {
				id, found = known.duplicates[r.hash]
			}
			if found {
				p.duplicates = append(p.duplicates, duplicate{r, id})
			} else {
				p.records = append(p.records, r)
			}
		}
		if g.independent && p.dedups() && !u.options.KeepDuplicates {
			p.dropRepeats()
		}
		if g.kept = len(p.records); g.kept > 0 {
			p.pack(g.bytes)
		}
		u.parts = append(u.parts, p)
	}
	return nil
}

// confirm makes sure that what memory calls stored still is: the queue may have been deleted or configured elsewhere.
func (u *Tx) confirm(ctx context.Context) error {
	var ids []int64
	for _, p := range u.parts {
		if len(p.duplicates) > 0 {
			ids = append(ids, p.queue.ID)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	versions, err := u.svc.catalog.StoredVersions(ctx, ids)
	if err != nil {
		return err
	}
	for _, p := range u.parts {
		if len(p.duplicates) == 0 {
			continue
		}
		if versions[p.queue.ID] != p.queue.Version {
			u.outdated(p, versions[p.queue.ID] == 0)
			return contract.ErrRetry
		}
		if !u.options.DropDuplicates {
			return duplicateRollback(p, p.duplicates[0].record)
		}
	}
	return nil
}

func duplicateRollback(p *part, r *pushRecord) error {
	return &contract.Rollback{
		Reason: contract.ReasonDuplicate,
		Text: fmt.Sprintf(
			"QDUP transactionId %q is already stored in partition %q of queue %q; transaction rolled back",
			r.result.TransactionID, p.partition.Name, p.queue.Name),
	}
}

// outdated forgets what this broker remembered of the part's queue, and of its partition if that is gone.
func (u *Tx) outdated(p *part, gone bool) {
	if gone {
		u.svc.catalog.EvictPartition(p.partition)
		delete(u.learned, p.partition.ID)
	}
	u.svc.catalog.Evict(p.queue)
}

// refusedAppend learns why an append was not made.
func (u *Tx) refusedAppend(p *part, a *pg.Appending) error {
	switch a.Outcome {
	case pg.Gone:
		u.outdated(p, true)
		return contract.ErrRetry
	case pg.Stale:
		u.outdated(p, false)
		return contract.ErrRetry
	case pg.Clash:
	default:
		return contract.ErrRetry
	}
	u.tell(p, a)
	know := &learned{head: a.Base, duplicates: map[segment.Hash][16]byte{}}
	oldest := max(p.oldest(u.svc.laneOf(p.partition)), p.groups[0].dedupSince)
	for _, m := range a.Missed {
		if m.CreatedAt.UnixMicro() < oldest {
			continue
		}
		for i := range len(m.IDs) / segment.HashSize {
			if h := segment.Hash(m.IDs[i*segment.HashSize:]); h != (segment.Hash{}) {
				know.duplicates[h], _ = wireid.Message(m.CreatedAt, m.Base+int64(i), p.partition.ID)
			}
		}
	}
	for _, r := range p.records {
		if _, stored := know.duplicates[r.hash]; stored && !u.options.DropDuplicates {
			return duplicateRollback(p, r)
		}
	}
	if before := u.learned[p.partition.ID]; before != nil {
		for h, id := range before.duplicates {
			know.duplicates[h] = id
		}
	}
	u.learned[p.partition.ID] = know
	return contract.ErrRetry
}

// tell lets the lane know what the append showed of the partition's log, like what its own appends show.
func (u *Tx) tell(p *part, a *pg.Appending) {
	if p.known < 0 {
		return
	}
	var segments []dedup.Segment
	for _, m := range a.Missed {
		segments = append(segments, dedup.SegmentOf(&m))
	}
	if a.Outcome == pg.Appended {
		base := a.Base
		for _, s := range p.builders {
			segments = append(segments, dedup.Segment{Base: base, Micros: a.CreatedAt.UnixMicro(), IDs: s.IDs()})
			base += int64(s.Len())
		}
	}
	u.svc.laneOf(p.partition).tell(news{p.partition, p.epoch, segments})
}
