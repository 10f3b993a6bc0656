package commit

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/dedup"
	"waggle/broker/segment"
	"waggle/broker/wireid"
	"waggle/pg"
)

// ErrLookupOutdated means that a queue or the database server changed after StartLookup. Start the lookup again.
// CauseOf reports it as contention.
var ErrLookupOutdated = fmt.Errorf("a queue changed during the deduplication check: %w", contract.ErrContention)

// IDLookup finds out which items a push would drop as duplicates, without storing any. StartLookup checks the cached
// deduplication windows, and FinishLookups checks what has been appended beyond them.
type IDLookup struct {
	groups  []*Batch
	history pg.History
	// indexes maps the results that the groups' records refer to back to the items.
	indexes map[*PushResult]int
	// cached is what StartLookup found, and originals what FinishLookups found.
	cached, originals []Original
}

// Original is the stored message that an item repeats. The zero value means that there is none.
type Original struct {
	// Found is set if there is such a message.
	Found bool
	// Uncommitted is set if the transaction of FinishLookups has appended it.
	Uncommitted bool
	// MessageID is derived from the message's position.
	MessageID uuid.UUID
}

// Cached reports whether StartLookup found the item at the index to be a duplicate. FinishLookups confirms that.
func (l *IDLookup) Cached(index int) bool { return l.cached[index].Found }

// Original returns the message that the item at the index repeats. It is valid after FinishLookups.
func (l *IDLookup) Original(index int) Original { return l.originals[index] }

// StartLookup begins a lookup. Like a push, it creates missing queues and partitions. Call it outside a transaction.
func (svc *Service) StartLookup(ctx context.Context, tenant uuid.UUID, items []PushItem) (*IDLookup, error) {
	l := &IDLookup{
		history: svc.db.CurrentHistory(), indexes: map[*PushResult]int{}, cached: make([]Original, len(items)),
	}
	results := make([]PushResult, len(items))
	for i := range results {
		l.indexes[&results[i]] = i
	}

	routed, refused := svc.route(ctx, tenant, items)
	for _, err := range refused {
		return nil, err
	}
	for i := range routed {
		routed[i].Payload = nil
	}

	named := groupItems(routed, results, "")
	l.groups = svc.resolveGroups(ctx, tenant, slices.Clone(named))
	if firstCause(named) == ErrReroute {
		return nil, ErrLookupOutdated
	}
	if len(l.groups) != len(named) {
		return nil, firstCause(named)
	}

	expired := false
	for _, g := range l.groups {
		expired = svc.ExpireFull(g.queue) || expired
	}
	if expired {
		return nil, ErrLookupOutdated
	}

	err := svc.checkWindows(ctx, l.groups)
	if errors.Is(err, contract.ErrRetry) {
		return nil, ErrLookupOutdated
	}
	if err != nil {
		return nil, err
	}

	for _, g := range l.groups {
		if !g.requires.metBy(g.queue) {
			return nil, ErrLookupOutdated
		}
		for record, id := range g.check.duplicates {
			l.note(l.cached, record, Original{Found: true, MessageID: id})
		}
	}
	return l, nil
}

// note sets the original of a record's item, and of the later items with its transaction ID.
func (l *IDLookup) note(originals []Original, record *pushRecord, original Original) {
	originals[l.indexes[record.result]] = original
	for _, follower := range record.followers {
		originals[l.indexes[follower]] = original
	}
}

// FinishLookups completes the lookups in one statement. Afterwards they cover every message that was committed before
// the call. It may be called again, in another attempt of the transaction.
func (svc *Service) FinishLookups(ctx context.Context, tx *pg.BundleTx, lookups []*IDLookup) error {
	news, err := tx.IDsSince(ctx, knownHeads(lookups))
	if err != nil {
		return err
	}
	return svc.completeLookups(tx, lookups, news)
}

// QueueLookups is FinishLookups without a round trip of its own. It adds the statement to a batch of the transaction,
// and returns the function to call once that has been sent.
func (svc *Service) QueueLookups(batch *pgx.Batch, lookups []*IDLookup) (finish func(*pg.BundleTx) error) {
	news := pg.QueueIDsSince(batch, knownHeads(lookups))
	return func(tx *pg.BundleTx) error { return svc.completeLookups(tx, lookups, news) }
}

// knownHeads has an entry for each group of each lookup.
func knownHeads(lookups []*IDLookup) []pg.KnownHead {
	var heads []pg.KnownHead
	for _, l := range lookups {
		for _, g := range l.groups {
			head := pg.KnownHead{Queue: g.queue.ID, Partition: g.partition.ID, Offset: -1}
			if g.hasIDs() {
				head.Offset = g.check.known
			}
			heads = append(heads, head)
		}
	}
	return heads
}

// completeLookups takes the news of the lookups' knownHeads.
func (svc *Service) completeLookups(tx *pg.BundleTx, lookups []*IDLookup, news []pg.LogNews) (err error) {
	for _, l := range lookups {
		if l.history != svc.db.History() {
			return ErrLookupOutdated
		}
	}

	for _, l := range lookups {
		l.originals = slices.Clone(l.cached)
		for i, g := range l.groups {
			if !svc.confirmCatalog(g, &news[i]) {
				err = ErrLookupOutdated
				continue
			}
			l.compare(svc.laneOf(g.partition), g, news[i].Segments, firstUncommitted(tx, g.partition.ID))
		}
		news = news[len(l.groups):]
	}
	return err
}

// confirmCatalog reports whether the group's cached queue and partition are current, and evicts them otherwise.
func (svc *Service) confirmCatalog(g *Batch, news *pg.LogNews) bool {
	if news.Exists && news.QueueVersion == g.queue.Version {
		return true
	}

	if !news.Exists {
		svc.catalog.EvictPartition(g.partition)
	}
	svc.catalog.Evict(g.queue)
	return false
}

// firstUncommitted returns the offset from which the transaction has appended to the partition.
func firstUncommitted(tx *pg.BundleTx, partition int64) int64 {
	for i := range tx.Appendings {
		if tx.Appendings[i].Partition == partition {
			return tx.Appendings[i].Base
		}
	}
	return math.MaxInt64
}

// compare looks for the group's transaction IDs in the segments, and adds the committed ones to the partition's window.
func (l *IDLookup) compare(owner *lane, g *Batch, segments []pg.Segment, uncommitted int64) {
	if len(segments) == 0 {
		return
	}

	wanted := make(map[segment.Hash]*pushRecord, len(g.records))
	for _, record := range g.records {
		wanted[record.hash] = record
	}
	delete(wanted, segment.Hash{}) // that of records without a transaction ID

	oldest := (&part{queue: g.queue}).oldest(owner)
	var committed []dedup.Segment
	for i := range segments {
		s := &segments[i]
		if s.Base < uncommitted {
			committed = append(committed, dedup.SegmentOf(s))
		}
		if s.CreatedAt.UnixMicro() < oldest {
			continue
		}

		for k := range len(s.IDs) / segment.HashSize {
			record := wanted[segment.Hash(s.IDs[k*segment.HashSize:])]
			if record == nil {
				continue
			}
			id, _ := wireid.Message(s.CreatedAt, s.Base+int64(k), g.partition.ID) // zero if out of range, as in a push
			l.note(l.originals, record, Original{Found: true, Uncommitted: s.Base >= uncommitted, MessageID: id})
		}
	}
	owner.tell(news{g.partition, g.check.epoch, committed})
}
