package txn

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/google/uuid"

	"waggle/broker/internal/ack"
	"waggle/broker/internal/catalog"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/txn/store"
	"waggle/internal/domain/grant"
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

// ErrStateTooLarge says that more rows match than one answer holds.
var ErrStateTooLarge = fmt.Errorf(
	"more than %d rows or %d MiB match: narrow the query with keys, key_prefix or ripe_at_or_before", maxStateRows,
	maxStateBytes>>20)

// What a stream query is, what became of its registration, and a row of its state.
type (
	// StreamQuery describes a stream query for RegisterStream.
	StreamQuery = store.StreamQuery
	// StreamRegistration is the result of RegisterStream.
	StreamRegistration = store.StreamRegistration
	// StateRow is one key of a query's state.
	StateRow = store.StateRow
)

// RegisterStream creates or finds a stream query. It returns ErrLimit if the tenant has too many.
func (svc *Service) RegisterStream(ctx context.Context, q StreamQuery, reset bool) (StreamRegistration, error) {
	patience := svc.timing.Database
	if reset { // there may be millions of keys, and a client who leaves would find them again
		ctx, patience = context.WithoutCancel(ctx), svc.timing.Reset
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	id, err := uuid.NewV7()
	if err != nil {
		return StreamRegistration{}, err
	}
	q.ID = id
	q.Name = contract.CleanText(q.Name)
	q.SourceQueue = contract.CleanText(q.SourceQueue)
	q.ConfigHash = contract.CleanText(q.ConfigHash)
	if q.SinkQueue != nil {
		sink := contract.CleanText(*q.SinkQueue)
		q.SinkQueue = &sink
	}
	r, err := store.RegisterStream(ctx, svc.db, q, reset, maxStreams)
	switch {
	case errors.Is(err, store.ErrTooManyStreams):
		return r, fmt.Errorf("%w: %d stream queries", contract.ErrLimit, maxStreams)
	case err != nil:
		return r, contract.ReadFailure(err)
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
	// RipeUpTo selects the values whose member windowEnd is at most this.
	RipeUpTo *float64
}

// StreamState returns the rows in the order of their keys' bytes. ErrNotFound when query or partition is not the
// tenant's.
func (svc *Service) StreamState(ctx context.Context, r StateRequest) ([]StateRow, error) {
	return pg.Reloaded(ctx, svc.db, func(ctx context.Context) ([]StateRow, error) { return svc.streamState(ctx, r) })
}

func (svc *Service) streamState(ctx context.Context, r StateRequest) ([]StateRow, error) {
	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()
	query, owner, err := svc.streamPlace(ctx, r.Tenant, r.QueryID, r.PartitionID)
	if err != nil {
		return nil, err
	}
	if err := grant.Require(ctx, grant.ToInspectGroup(owner.queue.Name, grant.EveryGroup)); err != nil {
		return nil, err
	}
	filter := store.StateFilter{
		Query: query, Partition: owner.partition.ID, RipeUpTo: r.RipeUpTo, Limit: maxStateRows + 1,
		MaxBytes: maxStateBytes,
	}
	for _, key := range r.Keys {
		filter.Keys = append(filter.Keys, []byte(key))
	}
	if r.Prefix != "" {
		filter.Prefix = []byte(r.Prefix)
	}
	found, err := store.FindStream(ctx, svc.db, query, r.Tenant)
	if err != nil {
		return nil, contract.ReadFailure(err)
	}
	if !found {
		return nil, contract.ErrNotFound
	}
	rows, err := store.StreamState(ctx, svc.db, filter)
	switch {
	case err != nil:
		return nil, contract.ReadFailure(err)
	case len(rows) > maxStateRows, len(rows) > 0 && rows[len(rows)-1].Value == nil:
		return nil, ErrStateTooLarge
	}
	return rows, nil
}

// streamSource is the partition that a stream query reads.
type streamSource struct {
	queue     *catalog.Queue
	partition *catalog.Partition
}

// streamPlace resolves the IDs of a stream request. The partition must be the tenant's.
func (svc *Service) streamPlace(
	ctx context.Context, tenant uuid.UUID, queryID, partitionID string,
) (uuid.UUID, streamSource, error) {
	query, err := uuid.Parse(queryID)
	if err != nil {
		return query, streamSource{}, contract.ErrNotFound
	}
	q, p, err := svc.acks.FindPartition(ctx, tenant, partitionID)
	return query, streamSource{q, p}, err
}

// Cycle is one step of a stream query on one partition: state, sink pushes and the source's ack in one transaction.
type Cycle struct {
	Tenant      uuid.UUID
	ProducerSub string
	QueryID     string
	PartitionID string
	Group       string
	State       []StateOp
	Pushes      []commit.PushItem
	Ack         *ack.CycleAck
	// Release ends the lease after a good ack; without it the cursor moves by Count records and the rest stays leased.
	Release bool
}

// StateOp stores a value under a key, or deletes the key when Value is nil.
type StateOp struct {
	Key   string
	Value []byte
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

// Cycle commits all of c or nothing. ErrNotFound when query or partition is not the tenant's; a *Rollback says why
// nothing was applied, unless its Cause is fault.OutcomeUnknown.
func (svc *Service) Cycle(ctx context.Context, c Cycle) (CycleAnswer, error) {
	room, ok := svc.commits.Admit(ctx, commit.SizeOf(c.Pushes))
	if !ok {
		return CycleAnswer{}, &contract.Rollback{
			Reason: contract.ReasonDatabase, Text: overloadedText, Cause: contract.ErrOverloaded,
		}
	}
	defer room.Release()
	return pg.Reloaded(ctx, svc.db, func(ctx context.Context) (CycleAnswer, error) { return svc.cycle(ctx, c) })
}

func (svc *Service) cycle(ctx context.Context, c Cycle) (CycleAnswer, error) {
	query, owner, err := svc.streamPlace(ctx, c.Tenant, c.QueryID, c.PartitionID)
	if err != nil {
		return CycleAnswer{}, err
	}
	// The state of a query belongs to no single group.
	if err := grant.Require(ctx, grant.ToConsume(owner.queue.Name, grant.EveryGroup)); err != nil {
		return CycleAnswer{}, err
	}
	writes, deletes, err := lastOps(c.State)
	if err != nil {
		return CycleAnswer{}, err
	}
	pushed := make([]commit.PushResult, len(c.Pushes))
	pushes := svc.commits.ItemPushes(c.Tenant, c.ProducerSub, c.Pushes, pushed, commit.TxOptions{DropDuplicates: true})
	answer := CycleAnswer{Queue: owner.queue.Name}
	var source *ack.Tx
	if c.Ack != nil {
		source = svc.acks.NewCycleTx(owner.queue, owner.partition, c.Group)
	}
	step := func(ctx context.Context, tx *pg.BundleTx) error {
		if source != nil {
			progress, err := source.AdvanceCycle(ctx, tx, c.Ack, c.Release)
			if err != nil {
				return err
			}
			answer.Count, answer.LeaseReleased = progress.Count, progress.LeaseReleased
		}
		found, err := store.HoldStream(ctx, tx, query, c.Tenant, owner.partition.ID)
		if err != nil {
			return err
		}
		if !found {
			return contract.ErrNotFound
		}
		store.WriteState(tx, query, owner.partition.ID, writes, deletes)
		return nil
	}
	if err := svc.Run(ctx, Bundle{Pushes: pushes, Acks: source, Also: step}); err != nil {
		if errors.Is(err, contract.ErrNotFound) {
			return CycleAnswer{}, contract.ErrNotFound
		}
		return CycleAnswer{}, svc.Failure(err)
	}
	pushes.Count()
	svc.commits.CountResults(pushed)
	if source != nil {
		source.CountCycle(c.Ack.OK)
	}
	answer.Pushed = []CyclePush{}
	for _, p := range pushes.Partitions() {
		answer.Pushed = append(answer.Pushed, CyclePush(p))
	}
	return answer, nil
}

// lastOps keeps the last operation of each key: it is what the operations come to, in whatever order the others stand.
func lastOps(ops []StateOp) (writes []store.StateWrite, deletes [][]byte, err error) {
	last := make(map[string]int, len(ops))
	for i, op := range ops {
		if len(op.Key) > maxStateKey {
			return nil, nil, &contract.Rollback{
				Reason: contract.ReasonDatabase, Text: fmt.Sprintf("state key %d is longer than %d bytes", i,
					maxStateKey), Cause: contract.CauseOf(contract.ErrName),
			}
		}
		last[op.Key] = i
	}
	for i, op := range ops {
		switch {
		case last[op.Key] != i:
		case op.Value == nil:
			deletes = append(deletes, []byte(op.Key))
		default:
			writes = append(writes,
				store.StateWrite{Key: []byte(op.Key), Value: op.Value, WindowEnd: windowEnd(op.Value)})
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
