package ack

import (
	"context"
	"errors"
	"slices"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker/internal/ackrule"
	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/segment"
	"waggle/broker/wireid"
	"waggle/fault"
	"waggle/internal/domain/grant"
	"waggle/pg"
)

// ackSet is what one request says of one partition under one lease.
type ackSet struct {
	group         string
	partitionText string
	leaseText     string
	// lease is zero when leaseText is empty or no lease id at all.
	lease   uuid.UUID
	indexes []int

	partitionID int64
	queue       *catalog.Queue
	partition   *catalog.Partition
	// submit, if not nil, adds the request's pop to the round of its acks.
	submit func()
	// source is nil unless a dead letter may need a tiered body.
	source *letterSource
	// tracksMessages says that the set is for messageGroup, which has key or message delivery.
	tracksMessages bool
	messageGroup   int64
}

// Ack applies the items, and returns their results at the same indexes. Those with the same partition and lease commit
// together, and independently of the others.
func (svc *Service) Ack(ctx context.Context, tenant uuid.UUID, group string, items []AckItem) []AckResult {
	return svc.AckWith(ctx, tenant, group, items, nil)
}

// AckWith is Ack that calls submit, unless it is nil, whenever acks have been queued for a round.
func (svc *Service) AckWith(
	ctx context.Context, tenant uuid.UUID, group string, items []AckItem, submit func(),
) []AckResult {
	ctx = context.WithoutCancel(ctx)
	group = contract.CleanText(group)
	results := svc.ackInCurrentHistory(ctx, tenant, group, items, submit)

	// Nothing was sent for the items that met a new history of the database.
	var again []AckItem
	var indexes []int
	for i := range results {
		if results[i].Cause == pg.ErrHistoryChanged {
			again = append(again, items[i])
			indexes = append(indexes, i)
		}
	}
	if len(again) > 0 {
		for k, result := range svc.ackInCurrentHistory(ctx, tenant, group, again, submit) {
			results[indexes[k]] = result
		}
	}

	svc.metrics.acked(results)
	return results
}

func (svc *Service) ackInCurrentHistory(
	ctx context.Context, tenant uuid.UUID, group string, items []AckItem, submit func(),
) []AckResult {
	results := make([]AckResult, len(items))
	ctx = pg.InHistory(ctx, svc.db.CurrentHistory())
	sets := svc.ownedSets(ctx, tenant, items, results)
	access := grant.From(ctx)
	for _, s := range sets {
		if need := grant.ToConsume(s.queue.Name, group); !access.Allows(need) {
			refusal := AckResult{Error: grant.Reason, Cause: fault.Cause{Reason: grant.Reason, Detail: need.String()}}
			return slices.Repeat([]AckResult{refusal}, len(items))
		}
		s.group = group
		s.submit = submit
	}

	byPartition := partitionSets(sets)
	awaitLeased := svc.ackMessageSets(ctx, group, sets, items, results)
	slow := svc.ackFromMemory(ctx, group, byPartition, items, results)
	svc.ackInDatabase(ctx, group, slow, items, results)
	awaitUnleased := svc.ackMessageSets(ctx, group, slow, items, results)
	svc.ackTiered(ctx, group, slow, items, results)
	awaitLeased()
	awaitUnleased()

	for _, s := range sets {
		accepted := s.accepted(results)
		s.queue.Activity.CountAcks(accepted, int64(len(s.indexes))-accepted)
		svc.touched.Add(s.partitionID)
	}
	return results
}

// ackInDatabase serves sets whose cursors must be read first.
func (svc *Service) ackInDatabase(
	ctx context.Context, group string, slow []*ackSet, items []AckItem, results []AckResult,
) {
	if len(slow) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()
	ctx, settle := svc.db.SettleAfter(ctx)
	rest := svc.ackFromPeek(ctx, group, slow, items, results)
	for _, s := range svc.ackTogether(ctx, group, rest, items, results) {
		svc.ackSlowly(ctx, s, group, items, results)
	}
	settleEndedLeases(settle, slow, results)
}

// settleEndedLeases waits for the synchronous standbys if a set was refused because its lease has ended. That is also
// the answer to a repeated ack, and it may rest on a read without a lock.
func settleEndedLeases(settle func() error, sets []*ackSet, results []AckResult) {
	var ended []*ackSet
	for _, s := range sets {
		if results[s.indexes[0]].Error == errLease {
			ended = append(ended, s)
		}
	}
	if len(ended) == 0 {
		return
	}

	if err := settle(); err != nil {
		for _, s := range ended {
			s.fail(results, errAckFlush, err)
		}
	}
}

// fail reports that the set could not be processed because of err.
func (s *ackSet) fail(results []AckResult, text string, err error) {
	cause := contract.CauseOf(err)
	for _, i := range s.indexes {
		results[i] = AckResult{Error: text, Cause: cause}
	}
}

func (s *ackSet) refuse(results []AckResult, text string) {
	for _, i := range s.indexes {
		results[i] = AckResult{Error: text}
	}
}

func (s *ackSet) accepted(results []AckResult) (n int64) {
	for _, i := range s.indexes {
		if results[i].Success {
			n++
		}
	}
	return n
}

func (s *ackSet) completedOnly(items []AckItem) bool {
	return !slices.ContainsFunc(s.indexes, func(i int) bool { return items[i].Status != AckCompleted })
}

// mayAck tells whether the set names the cursor's live lease, or none.
func (s *ackSet) mayAck(c pg.Cursor) bool {
	return s.leaseText == "" || c.Live && c.Lease == s.lease
}

// resolved says what the set's items want at their offsets.
func (s *ackSet) resolved(items []AckItem, offsets []int64) []ackrule.Item {
	list := make([]ackrule.Item, len(offsets))
	for k, i := range s.indexes {
		list[k] = items[i].at(offsets[k])
	}
	return list
}

// sameHold tells whether nothing was acked or claimed at a cursor since it was seen.
func sameHold(now, seen pg.Cursor) bool {
	return now.ID == seen.ID && now.Committed == seen.Committed && now.BatchEnd == seen.BatchEnd &&
		now.Live == seen.Live &&
		now.Lease == seen.Lease
}

// ownedSets groups the items and refuses those whose partition is not the tenant's.
func (svc *Service) ownedSets(ctx context.Context, tenant uuid.UUID, items []AckItem, results []AckResult) []*ackSet {
	type key struct{ partition, lease string }
	var byKey map[key]*ackSet // made for the second set
	var sets []*ackSet
	var last *ackSet
	for i := range items {
		k := key{items[i].PartitionID, items[i].Lease}
		if last == nil || k != (key{last.partitionText, last.leaseText}) {
			if last != nil && byKey == nil {
				byKey = map[key]*ackSet{{last.partitionText, last.leaseText}: last}
			}
			if last = byKey[k]; last == nil {
				last = &ackSet{partitionText: k.partition, leaseText: k.lease}
				sets = append(sets, last)
				if byKey != nil {
					byKey[k] = last
				}
			}
		}
		last.indexes = append(last.indexes, i)
	}
	var named []*ackSet
	for _, s := range sets {
		if text := s.parse(svc.ids); text != "" {
			s.refuse(results, text)
			continue
		}
		named = append(named, s)
	}
	if err := svc.findOwners(ctx, named); err != nil {
		svc.log.Warn("ack failed: could not read its partitions", zap.String("code", "WG0420"), zap.Error(err))
		for _, s := range named {
			s.fail(results, errPool, err)
		}
		return nil
	}
	var owned []*ackSet
	for _, s := range named {
		if s.partition == nil || s.queue == nil || s.queue.Tenant != tenant {
			s.refuse(results, errNotOwned)
			continue
		}
		owned = append(owned, s)
	}
	return owned
}

// parse reads the set's ids; a text is the refusal.
func (s *ackSet) parse(ids *wireid.Codec) string {
	wire, err := uuid.Parse(s.partitionText)
	if err != nil {
		return "invalid input syntax for type uuid: \"" + s.partitionText + "\""
	}
	var ok bool
	if s.partitionID, ok = ids.OpenPartition(wire); !ok {
		return errNotOwned
	}
	if lease, err := uuid.Parse(s.leaseText); err == nil {
		s.lease = lease
	}
	return ""
}

// findOwners reads what is not remembered of the sets' partitions and queues, all of it at once.
func (svc *Service) findOwners(ctx context.Context, sets []*ackSet) error {
	if len(sets) == 0 {
		return nil
	}
	if svc.cachedOwners(sets) {
		return pg.Rely(ctx, sets[0].queue.History)
	}
	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()
	ids := make([]int64, len(sets))
	for i, s := range sets {
		ids[i] = s.partitionID
	}
	partitions, err := svc.catalog.PartitionsByID(ctx, ids)
	if err != nil {
		return err
	}
	ids = ids[:0]
	for _, s := range sets {
		if s.partition = partitions[s.partitionID]; s.partition != nil {
			ids = append(ids, s.partition.QueueID)
		}
	}
	queues, err := svc.catalog.QueuesByID(ctx, ids)
	if err != nil {
		return err
	}
	for _, s := range sets {
		if s.partition != nil {
			s.queue = queues[s.partition.QueueID]
		}
	}
	return nil
}

// cachedOwners fills in the sets' queues and partitions, and reports whether all were cached, in one history.
func (svc *Service) cachedOwners(sets []*ackSet) bool {
	for _, s := range sets {
		s.queue, s.partition = svc.catalog.CachedOwner(s.partitionID)
		if s.queue == nil || s.queue.History != sets[0].queue.History {
			return false
		}
	}
	return true
}

var (
	// ErrStaleLease rolls back work whose lease the cursor no longer has.
	ErrStaleLease = errors.New(errLease)
	// errRecordRemoved says that compaction has removed a record that was to be dead-lettered.
	errRecordRemoved = errors.New("record removed")
)

// maxAckTries is how often offsets are looked up before the lock is taken; then they are looked up under it.
const maxAckTries = 3

// ackSlowly serves everything that a flush cannot. Offsets are looked up first, then the cursor is locked; a cursor
// that moved between the two makes the look-up worthless.
func (svc *Service) ackSlowly(ctx context.Context, s *ackSet, group string, items []AckItem, results []AckResult) {
	var d ackrule.Decision
	var cursor pg.Cursor
	var closed *contract.SealedError
	err := contract.ErrCursorMoved
	for try := 1; errors.Is(err, contract.ErrCursorMoved) || errors.Is(err, contract.ErrOptionsChanged); try++ {
		if errors.Is(err, contract.ErrOptionsChanged) {
			if err = svc.readOptionsAgain(ctx, s); err != nil {
				break
			}
		}
		if try > maxAckTries {
			resolve := func(tx *pg.AckTx, state ackrule.Cursor) ([]ackrule.Item, error) {
				return resolveInLog(ctx, tx, s, items, state)
			}
			d, cursor, err = svc.ackUnderLock(ctx, s, group, items, resolve)
			continue
		}
		d, cursor, err = svc.ackLookedUp(ctx, s, group, items)
	}
	switch {
	case errors.Is(err, errTracksMessages) && s.queue.Options.EverTiered() && s.source == nil:
		s.messageGroup = cursor.Group // ackMessageSets follows the request's first pass
		s.tracksMessages = true
		return
	case errors.Is(err, errTracksMessages):
		acks := svc.findAcks(ctx, cursor.Group, group, []*ackSet{s}, items, results)
		svc.ackMessages(ctx, acks, items, results)
		return
	case errors.Is(err, ErrStaleLease):
		s.refuse(results, errLease)
		return
	case errors.Is(err, pg.ErrNoCursor):
		s.refuse(results, errNoConsumer)
		return
	case errors.Is(err, errBodyAbsent):
		s.fail(results, errBodyAbsent.Error(), err)
		return
	case errors.As(err, &closed):
		s.fail(results, closed.ClientText(), err)
		return
	case err != nil:
		svc.log.Error("ack failed", zap.String("code", "WG0421"), zap.Error(err), zap.String("queue", s.queue.Name))
		s.fail(results, errAckFlush, err)
		return
	}
	svc.finishSlow(s, cursor, d, results)
}

// finishSlow answers a set whose decision is committed, and tells of what it released.
func (svc *Service) finishSlow(s *ackSet, cursor pg.Cursor, d ackrule.Decision, results []AckResult) {
	for k, i := range s.indexes {
		results[i] = AckResult(d.Results[k])
	}
	svc.countDecision(s.queue, &d)
	svc.tallyDecision(s, cursor.Group, cursor.Lease, d.Ended)
	svc.conflated(s.queue, stateOf(cursor), d)
	if d.Release {
		svc.leases.End(cursor.Lease, cursor.ID)
		svc.dispatcher.Released(s.queue, s.partition, cursor.Group, cursor.Generation, d.Committed, d.Signalled)
		// Others may have pops parked that know this lease only as one to wait for.
		svc.hints.Wake(s.queue.Tenant, s.queue.Name, s.partition.Name)
	}
}

func (svc *Service) readOptionsAgain(ctx context.Context, s *ackSet) error {
	q, err := svc.catalog.Reload(ctx, s.queue.ID)
	if err != nil {
		return err
	}
	if q == nil {
		return pg.ErrNoCursor
	}
	s.queue = q
	return nil
}

// ackLookedUp looks offsets up without a lock, on one of a few connections, and decides under the lock.
func (svc *Service) ackLookedUp(
	ctx context.Context, s *ackSet, group string, items []AckItem,
) (ackrule.Decision, pg.Cursor, error) {
	cursors, err := svc.db.PeekCursors(ctx, []int64{s.queue.ID}, []int64{s.partition.ID}, group)
	if err != nil {
		return ackrule.Decision{}, pg.Cursor{}, err
	}
	seen := cursors[0]
	switch {
	case seen.ID == 0:
		return ackrule.Decision{}, seen, pg.ErrNoCursor
	case !s.mayAck(seen):
		return ackrule.Decision{}, seen, ErrStaleLease
	case pg.TracksMessages(seen.Group):
		return ackrule.Decision{}, seen, errTracksMessages
	}
	list, err := svc.lookUpOffsets(ctx, s, items, stateOf(seen))
	if err != nil {
		return ackrule.Decision{}, seen, err
	}
	return svc.ackUnderLock(ctx, s, group, items, func(tx *pg.AckTx, _ ackrule.Cursor) ([]ackrule.Item, error) {
		if !sameHold(tx.Cursor, seen) {
			return nil, contract.ErrCursorMoved
		}
		return list, nil
	})
}

func (svc *Service) lookUpOffsets(
	ctx context.Context, s *ackSet, items []AckItem, state ackrule.Cursor,
) ([]ackrule.Item, error) {
	select {
	case svc.lookups <- struct{}{}:
		defer func() { <-svc.lookups }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	return resolveInLog(ctx, svc.db, s, items, state)
}

func stateOf(c pg.Cursor) ackrule.Cursor {
	return ackrule.Cursor{
		Committed: c.Committed, BatchEnd: c.BatchEnd, Live: c.Live, Retry: c.Retry, Conflates: c.Conflation,
		FailedOffset: c.FailedOffset,
	}
}

// LockCursor runs decide in a transaction that has locked the group's cursor.
func (svc *Service) LockCursor(
	ctx context.Context, q *catalog.Queue, p *catalog.Partition, group string, decide func(*pg.AckTx) error,
) error {
	return svc.slots.ForQueue(ctx, q.Activity, func() error { return svc.db.AckSet(ctx, q.ID, p.ID, group, decide) })
}

// ackUnderLock holds the cursor's row while the rules decide.
func (svc *Service) ackUnderLock(ctx context.Context, s *ackSet, group string, items []AckItem,
	resolve func(*pg.AckTx, ackrule.Cursor) ([]ackrule.Item, error),
) (d ackrule.Decision, cursor pg.Cursor, err error) {
	err = svc.LockCursor(ctx, s.queue, s.partition, group, func(tx *pg.AckTx) error {
		cursor = tx.Cursor
		state := stateOf(cursor)
		if !s.mayAck(cursor) {
			return ErrStaleLease
		}
		if pg.TracksMessages(cursor.Group) {
			return errTracksMessages
		}
		if cursor.QueueVersion != s.queue.Version {
			return contract.ErrOptionsChanged
		}
		list, err := resolve(tx, state)
		if err != nil {
			return err
		}
		if cursor.HoldsReplay() {
			d, err = svc.ackReplay(tx, s, group, items, list)
			return err
		}
		ofReplay, err := ackExpiredReplay(tx, s, group, items, list)
		if err != nil {
			return err
		}
		d = svc.decide(s.queue, state, list)
		d.Accept(ofReplay)
		if d.Bury >= 0 {
			err := svc.bury(ctx, tx, s, group, &d)
			if errors.Is(err, errBodyAbsent) {
				s.source.completed = s.completedBefore(list, d.Bury)
			}
			if err != nil {
				return err
			}
		}
		if d.Committed == state.Committed && !d.Release && d.Retry == state.Retry {
			return nil
		}
		return writeDecision(s.queue, &d, tx)
	})
	return d, cursor, err
}

// bury copies the poisoned record into a dead letter. Where retention was faster there is nothing left to keep, and the
// decision says so.
func (svc *Service) bury(ctx context.Context, tx *pg.AckTx, s *ackSet, group string, d *ackrule.Decision) error {
	refs, err := tx.IDsAfter(ctx, s.partition.ID, d.Bury-1, 1)
	if err != nil {
		return err
	}
	if len(refs) == 0 || d.Bury < refs[0].Base || d.Bury >= refs[0].Base+int64(refs[0].Count) {
		d.KeepNothing()
		return nil
	}
	stored, err := tx.Segment(s.partition.ID, refs[0].Base)
	if err != nil {
		return err
	}
	if stored.Body == nil {
		d.KeepNothing()
		return nil
	}
	letter, err := svc.letterOf(s, group, d, &stored)
	if errors.Is(err, errRecordRemoved) {
		d.KeepNothing()
		return nil
	}
	if err != nil {
		return err
	}
	return tx.Bury(*letter)
}

// letterOf makes a dead letter of the record that the decision gives up, which stands in the stored segment.
func (svc *Service) letterOf(s *ackSet, group string, d *ackrule.Decision, stored *pg.Segment) (*pg.DeadLetter, error) {
	decoded, index, err := svc.openLetterRecord(s, *stored, d.Bury)
	if err != nil {
		return nil, svc.codec.Report(s.queue, err)
	}
	if decoded.Removed(index) {
		return nil, errRecordRemoved
	}
	m, err := contract.MessageAt(decoded, index, stored.CreatedAt, d.Bury, s.partition.ID)
	if err != nil {
		return nil, err
	}
	letter := &pg.DeadLetter{
		Queue: s.queue.ID, Partition: s.partition.ID, Group: group, Offset: d.Bury, MessageID: m.ID,
		TransactionID: contract.CleanText(m.TransactionID), ProducerSub: contract.CleanText(m.ProducerSub),
		Payload: m.Payload,
		Error:   d.Cause, RetryCount: d.Failures, PushedAt: stored.CreatedAt,
	}
	if err := svc.codec.EncodeLetterOf(s.queue, letter, m.Metadata, segment.IsSealed(stored.Body)); err != nil {
		return nil, err
	}
	return letter, nil
}
