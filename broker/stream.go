package broker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/google/uuid"

	"waggle/broker/internal/ackrule"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/tally"
	"waggle/pg"
)

const (
	// maxStreams bounds the stream queries of a tenant.
	maxStreams = 10_000
	// maxStateKey is what an index entry surely holds.
	maxStateKey = 1024
	// maxStateRows and maxStateBytes bound one answer of state.
	maxStateRows  = 100_000
	maxStateBytes = 64 << 20
)

var (
	// ErrNotFound says that a query or a partition is not the tenant's.
	ErrNotFound = errors.New("not found")
	// ErrStateTooLarge says that more rows match than one answer holds.
	ErrStateTooLarge = fmt.Errorf("more than %d rows or %d MiB match: narrow the query with keys, key_prefix or ripe_at_or_before", maxStateRows, maxStateBytes>>20)
)

// What a stream query is, what became of its registration, and a row of its state.
type (
	StreamQuery        = pg.StreamQuery
	StreamRegistration = pg.StreamRegistration
	StateRow           = pg.StateRow
)

// RegisterStream makes or finds a stream query. ErrLimit when the tenant has too many.
func (b *Broker) RegisterStream(ctx context.Context, q StreamQuery, reset bool) (StreamRegistration, error) {
	patience := dbTimeout
	if reset { // there may be millions of keys, and a client who leaves would find them again
		ctx, patience = context.WithoutCancel(ctx), groupTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	id, err := uuid.NewV7()
	if err != nil {
		return StreamRegistration{}, err
	}
	q.ID, q.Name, q.SourceQueue, q.ConfigHash = id, storableText(q.Name), storableText(q.SourceQueue), storableText(q.ConfigHash)
	if q.SinkQueue != nil {
		sink := storableText(*q.SinkQueue)
		q.SinkQueue = &sink
	}
	r, err := b.db.RegisterStream(ctx, q, reset, maxStreams)
	switch {
	case errors.Is(err, pg.ErrTooManyStreams):
		return r, fmt.Errorf("%w: %d stream queries", ErrLimit, maxStreams)
	case err != nil:
		return r, unavailable(err)
	}
	return r, nil
}

// StateRequest asks for rows of a query's state in one partition. Empty fields select all.
type StateRequest struct {
	Tenant      uuid.UUID
	QueryID     string
	PartitionID string
	Keys        []string
	Prefix      string
	RipeUpTo    *float64
}

// StreamState returns the rows in the order of their keys' bytes. ErrNotFound when query or partition is not the tenant's.
func (b *Broker) StreamState(ctx context.Context, r StateRequest) ([]StateRow, error) {
	return pg.Reloaded(ctx, b.db, func(ctx context.Context) ([]StateRow, error) { return b.streamState(ctx, r) })
}

func (b *Broker) streamState(ctx context.Context, r StateRequest) ([]StateRow, error) {
	ctx, cancel := context.WithTimeout(ctx, dbTimeout)
	defer cancel()
	query, owner, err := b.streamPlace(ctx, r.Tenant, r.QueryID, r.PartitionID)
	if err != nil {
		return nil, err
	}
	if err := grant.Require(ctx, grant.ToInspectGroup(owner.queue.name, grant.EveryGroup)); err != nil {
		return nil, err
	}
	filter := pg.StateFilter{Query: query, Partition: owner.partition.id, RipeUpTo: r.RipeUpTo, Limit: maxStateRows + 1, MaxBytes: maxStateBytes}
	for _, key := range r.Keys {
		filter.Keys = append(filter.Keys, []byte(key))
	}
	if r.Prefix != "" {
		filter.Prefix = []byte(r.Prefix)
	}
	found, err := b.db.FindStream(ctx, query, r.Tenant)
	if err != nil {
		return nil, unavailable(err)
	}
	if !found {
		return nil, ErrNotFound
	}
	rows, err := b.db.StreamState(ctx, filter)
	switch {
	case err != nil:
		return nil, unavailable(err)
	case len(rows) > maxStateRows, len(rows) > 0 && rows[len(rows)-1].Value == nil:
		return nil, ErrStateTooLarge
	}
	return rows, nil
}

// streamPlace resolves the ids of a stream call; the partition must be the tenant's.
func (b *Broker) streamPlace(ctx context.Context, tenant uuid.UUID, queryID, partitionID string) (uuid.UUID, *ackSet, error) {
	query, err := uuid.Parse(queryID)
	owner := &ackSet{partitionText: partitionID}
	if err != nil || owner.parse(b.ids) != "" {
		return query, nil, ErrNotFound
	}
	if err := b.findOwners(ctx, []*ackSet{owner}); err != nil {
		return query, nil, unavailable(err)
	}
	if owner.partition == nil || owner.queue == nil || owner.queue.tenant != tenant {
		return query, nil, ErrNotFound
	}
	return query, owner, nil
}

// Cycle is one step of a stream query on one partition: state, sink pushes and the source's ack in one transaction.
type Cycle struct {
	Tenant      uuid.UUID
	ProducerSub string
	QueryID     string
	PartitionID string
	Group       string
	State       []StateOp
	Pushes      []PushItem
	Ack         *CycleAck
	// Release ends the lease after a good ack; without it the cursor moves by Count records and the rest stays leased.
	Release bool
}

// StateOp stores a value under a key, or deletes the key when Value is nil.
type StateOp struct {
	Key   string
	Value []byte
}

// CycleAck is what a cycle says of the batch that it worked on.
type CycleAck struct {
	Lease string
	OK    bool
	Count int64
	// TransactionID is that of the last message which Count counts; empty for not known. By it a part is not acknowledged twice when the
	// cycle is repeated because its answer was lost.
	TransactionID string
}

// CycleAnswer is what a committed cycle did.
type CycleAnswer struct {
	Queue         string
	Pushed        []CyclePush
	Count         int64
	LeaseReleased bool
}

// CyclePush is what became of the items of one partition. Base is the offset of the first that was stored, -1 when all
// were duplicates.
type CyclePush struct {
	Queue     string
	Partition string
	Base      int64
}

// Cycle commits all of c or nothing. ErrNotFound when query or partition is not the tenant's; a *Rollback says why nothing
// was done.
func (b *Broker) Cycle(ctx context.Context, c Cycle) (CycleAnswer, error) {
	room, ok := b.admit(ctx, bytesOf(c.Pushes))
	if !ok {
		return CycleAnswer{}, &Rollback{Reason: ReasonDatabase, Text: overloadedText, Cause: errOverloaded}
	}
	defer room.Release()
	return pg.Reloaded(ctx, b.db, func(ctx context.Context) (CycleAnswer, error) { return b.cycle(ctx, c) })
}

func (b *Broker) cycle(ctx context.Context, c Cycle) (CycleAnswer, error) {
	query, owner, err := b.streamPlace(ctx, c.Tenant, c.QueryID, c.PartitionID)
	if err != nil {
		return CycleAnswer{}, err
	}
	// The state of a query belongs to no single group.
	if err := grant.Require(ctx, grant.ToConsume(owner.queue.name, grant.EveryGroup)); err != nil {
		return CycleAnswer{}, err
	}
	writes, deletes, err := lastOps(c.State)
	if err != nil {
		return CycleAnswer{}, err
	}
	pushed := make([]PushResult, len(c.Pushes))
	u := &bundle{b: b, tenant: c.Tenant, dropDuplicates: true}
	u.push(c.Pushes, pushed, c.ProducerSub)
	answer := CycleAnswer{Queue: owner.queue.name}
	var source *bundleSet
	if c.Ack != nil {
		source = &bundleSet{ackSet: *owner}
		source.group = storableText(c.Group)
		u.sets = []*bundleSet{source}
	}
	u.also = func(ctx context.Context, tx *pg.BundleTx) error {
		if source != nil {
			if err := source.advance(ctx, tx, &c, &answer); err != nil {
				return err
			}
		}
		found, err := tx.HoldStream(query, c.Tenant, owner.partition.id)
		if err != nil {
			return err
		}
		if !found {
			return ErrNotFound
		}
		tx.WriteState(query, owner.partition.id, writes, deletes)
		return nil
	}
	if err := u.run(ctx); err != nil {
		if errors.Is(err, ErrNotFound) {
			return CycleAnswer{}, ErrNotFound
		}
		return CycleAnswer{}, u.failure(err)
	}
	u.countPushes()
	b.metrics.pushed(pushed)
	if source != nil {
		source.countCycle(b, c.Ack.OK)
	}
	answer.Pushed = u.pushedParts()
	return answer, nil
}

// advance moves the source's cursor, which the bundle has locked.
func (s *bundleSet) advance(ctx context.Context, tx *pg.BundleTx, c *Cycle, answer *CycleAnswer) error {
	cursor := s.cursor
	if pg.TracksMessages(cursor.Group) {
		return &Rollback{Reason: ReasonAckRejected, Text: "stream cycles need a consumer group with partition delivery"}
	}
	handed := stateOf(cursor).HandedAfter()
	if c.Ack.Lease == "" || !holds(cursor, c.Ack.Lease) {
		return &Rollback{Reason: ReasonAckRejected, Text: errLease}
	}
	if cursor.HoldsReplay() {
		return s.advanceReplay(tx.Set(0), c, answer)
	}
	d := ackrule.Decision{Committed: cursor.Committed, Release: true, Retry: cursor.Retry, Bury: -1}
	switch {
	case !c.Ack.OK:
		d.Signalled = true
	case c.Release:
		d.Committed, d.Retry = max(cursor.BatchEnd, cursor.Committed), 0
	default:
		if c.Ack.Count > 0 {
			last, err := s.lastAcked(ctx, tx.Set(0), c.Ack, handed)
			if err != nil {
				return err
			}
			d.Committed = min(last, cursor.BatchEnd)
		}
		// When nothing is left there is nothing that the lease could hold back.
		if d.Release = d.Committed == cursor.BatchEnd; d.Release {
			d.Retry = 0
		}
	}
	s.decision = d
	answer.Count, answer.LeaseReleased = max(d.Committed-handed, 0), d.Release
	if c.Ack.OK && c.Ack.Count > 0 && s.mayHaveGaps() {
		answer.Count = min(answer.Count, c.Ack.Count)
	}
	tx.Move(0, d.Committed, d.Release, d.Retry)
	return nil
}

// lastAcked returns the offset of the last message of a partial ack. It rolls back if the group has consumed that
// message already.
func (s *bundleSet) lastAcked(ctx context.Context, tx *pg.AckTx, ack *CycleAck, handed int64) (int64, error) {
	named := int64(-1)
	if ack.TransactionID != "" {
		one := s.ackSet
		one.indexes = []int{0}
		found, err := resolveInLog(ctx, tx, &one, []AckItem{{TransactionID: ack.TransactionID}}, stateOf(s.cursor))
		if err != nil {
			return 0, err
		}
		named = found[0].Offset
	}

	switch {
	case named >= 0 && named <= s.cursor.Committed:
		return 0, &Rollback{Reason: ReasonAckRejected, Text: errBelow}
	case !s.mayHaveGaps():
		return handed + ack.Count, nil
	case named < 0:
		return 0, &Rollback{Reason: ReasonAckRejected, Text: errPartialAckUnnamed}
	}
	return max(named, handed+ack.Count), nil
}

const errPartialAckUnnamed = "the batch may skip offsets, so a partial ack needs the transactionId of its last message"

// mayHaveGaps reports whether a lease can cover offsets that were not delivered, so that a count gives no offset.
func (s *bundleSet) mayHaveGaps() bool { return s.queue.skipsOffsets(s.cursor.Group) }

// skipsOffsets reports whether the group may pass offsets without a delivery.
func (q *queue) skipsOffsets(group int64) bool {
	return q.options.EverCompacted() || q.groupLimits[group].Filter != ""
}

// countCycle notes what a committed cycle said of the messages that were handed out: how many are done, or that all come again.
func (s *bundleSet) countCycle(b *Broker, ok bool) {
	handed := stateOf(s.cursor).HandedAfter()
	done, failed := max(s.decision.Committed-handed, 0), int64(0)
	if !ok {
		done, failed = 0, s.cursor.BatchEnd-handed
	}
	s.queue.activity.acked(done, failed)
	b.tallyEnded(s.queue.group(s.group), s.cursor.Lease, done+failed, tally.Counts{Completed: done, Failed: failed})
	b.metrics.acks["success"].Add(float64(done))
	b.metrics.acks["failed"].Add(float64(failed))
}

// lastOps keeps the last operation of each key: it is what the operations come to, in whatever order the others stand.
func lastOps(ops []StateOp) (writes []pg.StateWrite, deletes [][]byte, err error) {
	last := make(map[string]int, len(ops))
	for i, op := range ops {
		if len(op.Key) > maxStateKey {
			return nil, nil, &Rollback{Reason: ReasonDatabase, Text: fmt.Sprintf("state key %d is longer than %d bytes", i, maxStateKey), Cause: CauseOf(errName)}
		}
		last[op.Key] = i
	}
	for i, op := range ops {
		switch {
		case last[op.Key] != i:
		case op.Value == nil:
			deletes = append(deletes, []byte(op.Key))
		default:
			writes = append(writes, pg.StateWrite{Key: []byte(op.Key), Value: op.Value, WindowEnd: windowEnd(op.Value)})
		}
	}
	return writes, deletes, nil
}

// windowEnd is the value's windowEnd where it is an object that has one, as a number.
func windowEnd(value []byte) *float64 {
	var fields map[string]json.RawMessage
	if len(value) == 0 || value[0] != '{' || json.Unmarshal(value, &fields) != nil {
		return nil
	}
	var end *float64
	if json.Unmarshal(fields["windowEnd"], &end) != nil {
		return nil
	}
	return end
}

// pushedParts tells where the pushes of a committed bundle stand.
func (u *bundle) pushedParts() []CyclePush {
	out := make([]CyclePush, len(u.parts))
	at := 0
	for i, p := range u.parts {
		out[i] = CyclePush{Queue: p.queue.name, Partition: p.partition.name, Base: -1}
		if len(p.builders) > 0 {
			out[i].Base = u.appendings[at].Base
			at++
		}
	}
	return out
}
