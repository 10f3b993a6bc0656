package kv

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/broker"
	"waggle/feature"
	"waggle/feature/kv/store"
	"waggle/feature/receipt"
	"waggle/pg"
)

// readBudget bounds the value bytes that GetMany and GetPrefix return in one request.
const readBudget = 4 << 20

var errQuota = feature.Refuse(http.StatusForbidden, "kv_quota_exceeded", "the tenant has reached --max-kv-keys; delete keys or raise the limit")

// PreconditionError reports the required write that rolled a request back.
type PreconditionError struct {
	Index int
	Result
}

// Error omits the key and the value, because callers log it.
func (e *PreconditionError) Error() string {
	return fmt.Sprintf("kv operation %d: required write was not applied (%s); nothing was changed", e.Index, e.Reason)
}

// DependsOnState reports whether the error refuses a request because of what the store holds.
func DependsOnState(err error) bool {
	return errors.Is(err, errQuota) || errors.As(err, new(*PreconditionError))
}

// Request is a list of operations that are applied together.
type Request struct {
	Operations []Operation
	// Results and Refusal are those of the last attempt. Refusal is a *PreconditionError or a *feature.Error.
	Results []Result
	Refusal error

	service      *Service
	tenant       uuid.UUID
	keys, writes int
	scans        bool
	seal         Seal // nil without a receipt
	// room is how many keys the request may add, and added how many it did.
	room, added int64
}

// Apply implements broker.Rider.
func (r *Request) Apply(ctx context.Context, tx *pg.BundleTx) error {
	err := lockAndApply([]*Request{r}).Join(ctx, tx)
	if err == nil && r.Refusal != nil {
		return &broker.Rollback{Reason: "kv_precondition", Text: r.Refusal.Error()}
	}
	return err
}

// Writes reports whether any operation can change a key.
func (r *Request) Writes() bool { return r.writes > 0 }

// Committed implements broker.Rider.
func (r *Request) Committed() {
	r.service.Gate.Add(r.tenant, r.added)
	for i := range r.Operations {
		r.service.operations.WithLabelValues(string(r.Operations[i].Kind)).Inc()
	}
}

type rowSet map[store.ID]Row

func (s rowSet) list() []Row { return slices.Collect(maps.Values(s)) }

func liveRows(rows []Row) rowSet {
	live := make(rowSet, len(rows))
	for _, row := range rows {
		if row.Version != 0 && !row.Expired {
			live[row.ID] = row
		}
	}
	return live
}

func distinctIDs(requests ...*Request) []store.ID {
	ids := map[store.ID]bool{}
	for _, r := range requests {
		for i := range r.Operations {
			for _, key := range r.Operations[i].Keys {
				ids[store.ID{Tenant: r.tenant, Namespace: r.Operations[i].Namespace, Key: key}] = true
			}
		}
	}
	return slices.Collect(maps.Keys(ids))
}

// lockAndApply is the work of one transaction.
func lockAndApply(requests []*Request) feature.Pipeline {
	return func(batch *pgx.Batch) feature.Finish {
		locked := store.QueueLock(batch, distinctIDs(requests...))
		return func(ctx context.Context, tx *pg.BundleTx) error { return apply(ctx, tx, requests, locked) }
	}
}

// apply evaluates the requests one after another. A refused request changes nothing.
func apply(ctx context.Context, tx *pg.BundleTx, requests []*Request, locked *store.Locked) error {
	live, changed := liveRows(locked.Rows), rowSet{}
	for _, row := range locked.Rows {
		if row.Version == 0 {
			changed[row.ID] = row
		}
	}
	for _, r := range requests {
		e := evaluation{Request: r, tx: tx.Tx(), now: locked.Now, live: live}
		if err := e.run(ctx); err != nil {
			return err
		}
		if r.Refusal == nil {
			maps.Copy(live, e.written)
			maps.Copy(changed, e.written)
		} else if r.scans { // it may have stored rows already
			return r.Refusal
		}
	}
	store.WriteAtCommit(tx, changed.list())
	receipt.StoreAtCommit(tx, receiptsOf(requests)...)
	return nil
}

func receiptsOf(requests []*Request) (receipts []receipt.Sealed) {
	for _, r := range requests {
		if r.seal != nil && r.Refusal == nil {
			receipts = append(receipts, r.seal(r.Results))
		}
	}
	return receipts
}

func (r *Request) read(ctx context.Context) (err error) {
	var rows []Row
	if r.keys > 0 {
		if rows, err = store.Read(ctx, r.service.env.DB, distinctIDs(r)); err != nil {
			return err
		}
	}
	return (&evaluation{Request: r, live: liveRows(rows)}).run(ctx)
}

// evaluation is one attempt at a request.
type evaluation struct {
	*Request
	tx            pg.Tx // nil if the request only reads
	now           time.Time
	live, written rowSet
	bytesRead     int
}

func (e *evaluation) run(ctx context.Context) error {
	e.Results, e.Refusal, e.added, e.written = make([]Result, len(e.Operations)), nil, 0, rowSet{}
	for i := range e.Operations {
		switch o, result := &e.Operations[i], &e.Results[i]; o.Kind {
		case Get:
			result.Row = e.get(o.Namespace, o.Keys[0])
			e.bytesRead += len(result.Row.Value)
		case GetMany:
			e.getMany(o, result)
		case GetPrefix:
			if err := e.getPrefix(ctx, o, result); err != nil {
				return err
			}
		default:
			if e.write(o, result); result.Reason != "" && o.Required {
				e.Refusal = &PreconditionError{i, *result}
				return nil
			}
		}
	}
	if e.added > e.room {
		e.Refusal = errQuota
	}
	return nil
}

func (e *evaluation) get(namespace, key string) Row {
	id := store.ID{Tenant: e.tenant, Namespace: namespace, Key: key}
	row, written := e.written[id]
	if !written {
		row = e.live[id]
	}
	row.ID = id
	return row
}

// add puts a row into a result, or marks that as truncated.
func (e *evaluation) add(result *Result, row Row) {
	if result.Truncated = result.Truncated || e.bytesRead+len(row.Value) > readBudget; !result.Truncated {
		e.bytesRead += len(row.Value)
		result.Rows = append(result.Rows, row)
	}
}

func (e *evaluation) getMany(o *Operation, result *Result) {
	for _, key := range o.Keys {
		if row := e.get(o.Namespace, key); row.Version == 0 {
			result.Missing = append(result.Missing, key)
		} else {
			e.add(result, row)
		}
	}
}

// getPrefix first stores the earlier writes, so that the scan sees them. That is why such a request needs its own transaction.
func (e *evaluation) getPrefix(ctx context.Context, o *Operation, result *Result) error {
	if len(e.written) > 0 {
		if err := store.Write(ctx, e.tx, e.written.list()); err != nil {
			return err
		}
	}
	rows, err := store.Scan(ctx, e.service.env.DB, e.tx, e.tenant, o.Namespace, o.Range, max(readBudget-e.bytesRead, 0))
	for _, row := range rows[:min(len(rows), o.Range.Limit)] {
		e.add(result, row)
		e.bytesRead += len(row.Key)
	}
	result.Truncated = len(result.Rows) < len(rows)
	return err
}

func (e *evaluation) write(o *Operation, result *Result) {
	current := e.get(o.Namespace, o.Keys[0])
	next, reason := o.write(current, e.now)
	if result.Row, result.Reason = current, reason; reason != "" {
		return
	}
	if e.written[next.ID] = next; o.Kind == Delete {
		e.added--
		return
	}
	if result.Row = next; current.Version == 0 {
		e.added++
	}
}
