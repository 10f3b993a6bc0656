package ack

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/broker/internal/ackrule"
	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/download"
	"waggle/broker/internal/leasecache"
	"waggle/internal/domain/grant"
	"waggle/pg"
)

// Tx is the acks of one transaction, over all its attempts. It is not safe for concurrent use.
//
// Authorize comes first. Each attempt calls Refresh and Resolve before it takes any lock, then Begin, LockGroups,
// Decide under the locks, and End. Publish follows the commit. contract.ErrRetry from any step asks for another
// attempt, and a *Rollback rejects the transaction.
type Tx struct {
	svc    *Service
	tenant uuid.UUID
	acks   []AckItem
	sets   []*bundleSet
	// required are the leases that the transaction names. holding has the cached ones, by the cursors that they hold.
	required requiredLeases
	holding  map[leasecache.Place][]uuid.UUID
	// burial is the cause that Bury has given, or empty.
	burial string

	// groups and downloads serve key and message delivery in the current attempt.
	groups    bundleGroups
	downloads *download.Wait
}

// NewTx returns the acks of a transaction. groups has the consumer group of each item, and leases apply to the items
// that name none.
func (svc *Service) NewTx(tenant uuid.UUID, items []AckItem, groups, leases []string) *Tx {
	required := requireLeases(leases)
	return &Tx{svc: svc, tenant: tenant, acks: items, sets: ackSets(items, groups, required), required: required}
}

// Bury makes the history of key and message delivery report the completed messages as dead letters with this cause. It
// stores no dead letter: the transaction must put them somewhere else.
func (u *Tx) Bury(cause string) { u.burial = cause }

// Queues returns the queue of each cursor, after Authorize.
func (u *Tx) Queues() []*catalog.Queue {
	queues := make([]*catalog.Queue, len(u.sets))
	for i, s := range u.sets {
		queues[i] = s.queue
	}
	return queues
}

// Touches reports whether one of the cursors is in the queue, after Authorize.
func (u *Tx) Touches(q *catalog.Queue) bool {
	return slices.ContainsFunc(u.sets, func(s *bundleSet) bool { return s.queue.ID == q.ID })
}

// Begin starts an attempt, and returns the cursors to lock. downloads collects the tiered bodies that the attempt
// lacks.
func (u *Tx) Begin(downloads *download.Wait) []pg.CursorName {
	u.downloads = downloads
	u.groups = u.messageGroups()

	var cursors []pg.CursorName
	for _, s := range u.sets {
		cursors = append(cursors, pg.CursorName{Queue: s.queue.ID, Partition: s.partition.ID, Group: s.group})
	}
	return cursors
}

// LockGroups adds the statements that lock the groups with key or message delivery, in the order of their IDs.
func (u *Tx) LockGroups(batch *pgx.Batch) {
	for _, g := range u.groups {
		g.tx.Lock(batch)
	}
}

// Decide applies the acks to the locked cursors and groups.
func (u *Tx) Decide(ctx context.Context, tx *pg.BundleTx) error {
	if err := u.decideSets(ctx, tx); err != nil {
		return err
	}
	return u.groups.decide(ctx, u, tx)
}

// End must follow each Begin.
func (u *Tx) End(committed bool) {
	for _, g := range u.groups {
		g.tx.End(committed)
	}
}

// Publish offers the released partitions to waiting pops.
func (u *Tx) Publish() {
	for _, s := range u.sets {
		s.publish(u.svc)
	}
}

// Results returns, after Decide, the result that each item has if the attempt commits.
func (u *Tx) Results() []AckResult {
	results := make([]AckResult, len(u.acks))
	for _, s := range u.sets {
		for k, i := range s.indexes {
			results[i] = AckResult(s.decision.Results[k])
		}
	}
	return results
}

// Finish counts the acks of a committed transaction, and returns the result of each item.
func (u *Tx) Finish() []AckResult {
	results := u.Results()
	for _, s := range u.sets {
		s.queue.Activity.CountAcks(int64(len(s.indexes)), 0)
	}
	u.svc.metrics.acked(results)
	u.tallyAcks(results)
	return results
}

// bundleSet is what a bundle says of one cursor. Its indexes point into the bundle's acks.
type bundleSet struct {
	ackSet
	// required stand for acks which name no lease.
	required requiredLeases

	// offsets is what could be found out without a lock, while the cursor was as seen.
	offsets []ackrule.Item
	seen    pg.Cursor
	// fromMemory says that the offsets are those of a lease that this broker gave out: seen holds only that lease.
	fromMemory bool

	cursor   pg.Cursor
	decision ackrule.Decision
	// outdated says that the queue has other options than the last try knew.
	outdated bool
	// messages is set if the group uses key or message delivery. Only the results of decision apply then.
	messages *delivery.GroupRef
}

// ackSets groups acks by cursor. groups holds the group of each ack.
func ackSets(acks []AckItem, groups []string, required requiredLeases) []*bundleSet {
	type key struct{ partition, group string }
	byKey := map[key]*bundleSet{}
	var sets []*bundleSet
	for i := range acks {
		k := key{acks[i].PartitionID, groups[i]}
		if id, err := uuid.Parse(k.partition); err == nil {
			k.partition = id.String() // one cursor, however it is written
		}
		s := byKey[k]
		if s == nil {
			s = &bundleSet{ackSet: ackSet{partitionText: k.partition, group: k.group}, required: required}
			byKey[k] = s
			sets = append(sets, s)
		}
		s.indexes = append(s.indexes, i)
	}
	return sets
}

func rejected(cause string) error {
	return &contract.Rollback{Reason: contract.ReasonAckRejected, Text: "QTXN " + cause + "; transaction rolled back"}
}

// Authorize finds the partitions, and checks that the tenant owns them and that the context's grants allow consuming
// them.
func (u *Tx) Authorize(ctx context.Context) error {
	plain := make([]*ackSet, len(u.sets))
	for i, s := range u.sets {
		if text := s.parse(u.svc.ids); text != "" {
			return rejected(text)
		}
		plain[i] = &s.ackSet
	}
	if err := u.svc.findOwners(ctx, plain); err != nil {
		return err
	}
	for _, s := range u.sets {
		if s.partition == nil || s.queue == nil || s.queue.Tenant != u.tenant {
			return rejected(errNotOwned)
		}
		if err := grant.Require(ctx, grant.ToConsume(s.queue.Name, s.group)); err != nil {
			return err
		}
	}
	return nil
}

// Refresh reloads the queues whose options the last attempt found outdated.
func (u *Tx) Refresh(ctx context.Context) error {
	for _, s := range u.sets {
		if !s.outdated {
			continue
		}
		stale := s.queue
		if err := u.svc.readOptionsAgain(ctx, &s.ackSet); err != nil && !errors.Is(err, pg.ErrNoCursor) {
			return err
		}
		for _, other := range u.sets {
			if other.queue.ID == stale.ID {
				other.queue, other.outdated = s.queue, false
			}
		}
	}
	return nil
}

// Resolve finds the offsets without a lock, in the lease cache or else in the log.
func (u *Tx) Resolve(ctx context.Context) error {
	u.holding = u.svc.leases.Holding(maps.Keys(u.required.byID))
	byGroup := map[string][]*bundleSet{}
	for _, s := range u.sets {
		s.messages = nil
		if len(s.indexes) > 0 && !s.remember(u) {
			byGroup[s.group] = append(byGroup[s.group], s)
		}
	}
	for group, sets := range byGroup {
		plain := make([]*ackSet, len(sets))
		for i, s := range sets {
			plain[i] = &s.ackSet
		}
		found, err := u.svc.peekSets(ctx, group, plain, u.acks)
		if err != nil {
			return err
		}
		for i, s := range sets {
			s.seen = found[i].cursor
			switch {
			case s.seen.ID == 0:
				return rejected(errNoConsumer)
			case pg.TracksMessages(s.seen.Group):
				s.messages = &delivery.GroupRef{
					ID: s.seen.Group, Queue: s.queue.ID, Name: s.group, History: pg.HistoryOf(ctx),
				}
				continue
			case found[i].offsets != nil:
				s.offsets = s.resolved(u.acks, found[i].offsets)
				continue
			}
			if s.offsets, err = u.svc.lookUpOffsets(ctx, &s.ackSet, u.acks, stateOf(s.seen)); err != nil {
				return err
			}
		}
	}
	return nil
}

// remember takes the offsets from the memory of the lease that the acks, or the required leases, name.
func (s *bundleSet) remember(u *Tx) bool {
	leases := u.holding[leasecache.Place{Partition: s.partition.ID, Group: s.group}]
	tried := map[string]bool{}
	for _, i := range s.indexes {
		if text := u.acks[i].Lease; text != "" && !tried[text] {
			tried[text] = true
			if lease, err := uuid.Parse(text); err == nil {
				leases = append(leases, lease)
			}
		}
	}
	for _, lease := range leases {
		held, ok := u.svc.leases.Find(lease, s.partition.ID, s.group)
		if !ok {
			continue
		}
		offsets := idLog{{base: held.First, ids: held.IDs}}.resolve(&s.ackSet, u.acks, held.Acked, held.Last)
		if slices.Contains(offsets, -1) {
			continue
		}
		s.fromMemory, s.seen, s.offsets = true, pg.Cursor{Lease: lease}, s.resolved(u.acks, offsets)
		return true
	}
	s.fromMemory = false
	return false
}

// stands tells whether what was found without a lock still holds.
func (s *bundleSet) stands(now pg.Cursor) bool {
	if s.fromMemory {
		return now.Live && now.Lease == s.seen.Lease
	}
	return sameHold(now, s.seen)
}

// decide applies the rules to the locked cursor.
func (s *bundleSet) decide(ctx context.Context, u *Tx, tx *pg.BundleTx, at int) error {
	s.cursor = tx.Cursors[at]
	switch {
	case s.cursor.ID == 0:
		return rejected(errNoConsumer)
	case s.cursor.QueueVersion != s.queue.Version:
		// They are read before the next try: whoever holds locks must not wait for a connection.
		u.svc.catalog.Evict(s.queue)
		s.outdated = true
		return contract.ErrRetry
	case len(s.indexes) == 0:
		return nil // whoever named it decides
	case s.messages != nil && s.messages.ID == s.cursor.Group:
		return nil // bundleGroups decides
	case s.fromMemory && pg.TracksMessages(s.cursor.Group):
		return rejected(errLease)
	case s.messages != nil || pg.TracksMessages(s.cursor.Group):
		return contract.ErrRetry // the group's mode has changed
	}
	for _, i := range s.indexes {
		if !holds(s.cursor, leaseFor(u.acks[i].Lease, s.required, s.cursor)) {
			return rejected(errLease)
		}
	}
	list := s.offsets
	if !s.stands(s.cursor) {
		var err error
		if list, err = resolveInLog(ctx, tx.Set(at), &s.ackSet, u.acks, stateOf(s.cursor)); err != nil {
			return err
		}
	}
	if s.cursor.HoldsReplay() {
		return s.decideReplay(u, tx.Set(at), list)
	}
	ofReplay, err := ackExpiredReplay(tx.Set(at), &s.ackSet, s.group, u.acks, list)
	if err != nil {
		return err
	}
	s.decision = u.svc.decide(s.queue, stateOf(s.cursor), list)
	s.decision.Accept(ofReplay)
	if err := s.checkResults(); err != nil {
		return err
	}
	return s.write(ctx, u.svc, tx, at)
}

// checkResults gives the bundle up unless the decision accepts every ack.
func (s *bundleSet) checkResults() error {
	for _, r := range s.decision.Results {
		switch {
		case r.Success:
		case r.Error == errUnresolvable:
			return rejected("ack references unknown transactionId")
		default:
			return rejected(r.Error)
		}
	}
	return nil
}

// write stores the decision.
func (s *bundleSet) write(ctx context.Context, svc *Service, tx *pg.BundleTx, at int) error {
	d := &s.decision
	if d.Bury >= 0 {
		if err := svc.bury(ctx, tx.Set(at), &s.ackSet, s.group, d); err != nil {
			return err
		}
	}
	applyDecision(s.queue, d, tx, at)
	return nil
}

// publish tells of what a committed decision released.
func (s *bundleSet) publish(svc *Service) {
	d := &s.decision
	if s.messages != nil {
		return
	}
	svc.touched.Add(s.partition.ID)
	svc.countDecision(s.queue, d)
	svc.conflated(s.queue, stateOf(s.cursor), *d)
	if !d.Release {
		svc.leases.Advance(s.cursor.Lease, s.cursor.ID, d.Committed)
		return
	}
	svc.leases.End(s.cursor.Lease, s.cursor.ID)
	svc.dispatcher.Released(s.queue, s.partition, s.cursor.Group, s.cursor.Generation, d.Committed, d.Signalled)
	// Others may have pops parked that know this lease only as one to wait for.
	svc.hints.Wake(s.queue.Tenant, s.queue.Name, s.partition.Name)
}

// leaseFor is the lease that an ack is checked against: its own; else the cursor's holder where it is required; else
// the only one that is required. Empty means that the ack is not checked.
func leaseFor(own string, required requiredLeases, cursor pg.Cursor) string {
	if own != "" {
		return own
	}
	if text := required.byID[cursor.Lease]; text != "" && cursor.Lease != uuid.Nil {
		return text
	}
	return required.only
}

// requiredLeases are those of a transaction, which may name thousands.
type requiredLeases struct {
	byID map[uuid.UUID]string
	// only is the text when there is no more than one.
	only string
}

func requireLeases(texts []string) requiredLeases {
	r := requiredLeases{byID: map[uuid.UUID]string{}}
	different := map[string]bool{}
	for _, text := range texts {
		if text == "" || different[text] {
			continue
		}
		different[text] = true
		if lease, err := uuid.Parse(text); err == nil {
			r.byID[lease] = text
		}
		r.only = text
	}
	if len(different) > 1 {
		r.only = ""
	}
	return r
}

// holds tells whether the cursor's live lease is the one named; an empty name is not checked.
func holds(cursor pg.Cursor, text string) bool {
	if text == "" {
		return true
	}
	lease, err := uuid.Parse(text)
	return err == nil && cursor.Live && cursor.Lease == lease
}
