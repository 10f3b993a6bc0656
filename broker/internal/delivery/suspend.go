package delivery

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/broker/internal/delivery/store"
	"waggle/broker/internal/download"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/storage/objectread"
	"waggle/pg"
	"waggle/pg/leasework"
)

// A suspended job is a replay that is not due, so it is no open message and holds nothing. Package step stores and
// wakes it. Rounds only check its lease, settle it, and open it again like any other replay.

// leasedWriteItems lets a round take 256 calls, each of which has statements of its own. One with a large value
// counts as several.
const leasedWriteItems = roundItems / 256

var (
	// errDeferred says that the round has read too much for the call.
	errDeferred = errors.New("deferred to the next round")
	// errCannotSuspend says that the group lacks JobSettings.Suspends.
	errCannotSuspend = errors.New("the group has had no suspended job")
	// errCannotUndo says that the group lacks JobSettings.Undoes.
	errCannotUndo = errors.New("the group has had no step with an undo")
)

// WithLease runs the call in the group's next round. The place is that of the call's job, and app that of its queue.
func (g *Group) WithLease(ctx context.Context, at store.Place, app string, call *leasework.Call) error {
	wait := g.engine.config.Downloads.NewWait(time.Now(), objectread.Random)
	defer wait.Close()

	for ctx.Err() == nil {
		var refusal error
		apply := func(r *rules) (err error) {
			refusal, err = g.applyLeased(r, at, app, call)
			return err
		}
		items := leasedWriteItems * (1 + call.Bytes/jobinfo.LargeValueBytes)
		pending := &request{items: items, wait: wait, apply: apply}
		if call.Suspends || call.AddsUndoTo != uuid.Nil {
			pending.partition = at.Partition
		}
		if call.Suspends || call.Undone != nil {
			pending.holds = []store.Place{at}
		}
		if err := g.await(pending); err != nil {
			return err
		}

		switch {
		case errors.Is(refusal, errDeferred):
		case download.IsPending(refusal) && wait.Await():
		case errors.Is(refusal, errCannotSuspend):
			if err := g.enable(ctx, store.EnableSuspensions, g.ID); err != nil {
				return err
			}
		case errors.Is(refusal, errCannotUndo):
			if err := g.enable(ctx, pg.EnableUndos, g.Queue); err != nil {
				return err
			}
		default:
			return refusal
		}
	}
	return context.Cause(ctx)
}

// enable sets a flag of the group. The caller's next round finds out whether that has happened.
func (g *Group) enable(ctx context.Context, set func(batch *pgx.Batch, id int64), id int64) error {
	enable := &pg.Bundle{Locks: func(batch *pgx.Batch) { set(batch, id) }}
	if err := g.engine.config.Run(ctx, enable, true); !errors.Is(err, pg.ErrUnknownOutcome) {
		return err
	}
	return nil
}

// applyLeased returns either why the call is refused, or an error that ends the transaction.
func (g *Group) applyLeased(r *rules, at store.Place, app string, call *leasework.Call) (refusal, _ error) {
	m := r.find(at.Partition, at.Offset)
	if _, held := r.leases[call.Lease][m]; !held {
		return leasework.ErrLeaseLost, nil
	}

	job := &leasework.Held{App: app, Seals: r.policy.SealsLetters, Place: jobinfo.Place{
		Queue: g.Queue, Group: g.ID, GroupName: g.Name, Partition: at.Partition, Offset: at.Offset,
	}}
	job.Cancelled = m.cancelled

	switch {
	case call.Undone != nil:
		return r.applyUndone(m, call.Undone)
	case call.StartsChild && !r.jobs.Suspends:
		return errCannotSuspend, nil
	case call.AddsUndoTo != uuid.Nil:
		return r.applyUndoable(m, call, job)
	case !call.Suspends:
		return r.writeLeased(call, job), nil
	case m.cancelled:
		return nil, r.endCancelled(m, jobinfo.AttemptCancelled, "")
	case !r.jobs.Suspends:
		return errCannotSuspend, nil
	case r.log.exhausted():
		return errDeferred, nil
	}
	return g.applySuspension(r, m, call, job)
}

// applyUndoable is the rest of applyLeased for a step with an undo.
func (r *rules) applyUndoable(m *message, call *leasework.Call, job *leasework.Held) (refusal, _ error) {
	if !r.jobs.Undoes {
		return errCannotUndo, nil
	}
	if !m.replayed && r.log.exhausted() {
		return errDeferred, nil
	}
	if err := r.keepIfReadable(m, call.AddsUndoTo); err != nil {
		return nil, err
	}

	r.undos.noteWrite(m.place())
	return r.writeLeased(call, job), nil
}

// applySuspension is the rest of applyLeased for a call that Suspends.
func (g *Group) applySuspension(r *rules, m *message, call *leasework.Call, job *leasework.Held) (refusal, _ error) {
	undoable, err := r.undos.find(m.place())
	if err != nil {
		return nil, err
	}
	if undoable.Ending != "" {
		return leasework.ErrUndoing, nil
	}

	record, err := r.log.content(m)
	if isUnreadable(err) {
		return err, nil
	}
	if err != nil {
		return nil, err
	}
	if record == nil {
		return leasework.ErrRemoved, nil
	}

	if job.Suspended, err = g.suspensionOf(m, record, job.Seals); err != nil {
		return err, nil
	}
	if refusal = r.writeLeased(call, job); refusal == nil {
		r.suspend(m)
	}
	return refusal, nil
}

func (g *Group) suspensionOf(m *message, record *Record, seals bool) (*leasework.Suspended, error) {
	letter := Letter{Record: record, Cause: jobinfo.SuspendedCause, Failures: int(m.failures), Sealed: seals}
	encoded, err := g.engine.config.Letter(g.GroupRef, letter)
	return &leasework.Suspended{
		Letter: encoded, Task: g.state.routeOf(record).Task,
		KeyHash: int64(m.key), TransactionHash: int64(m.id),
		Attempts: m.attempts - 1, Failures: m.failures,
	}, err
}

// writeLeased queues the call's statements before those of the round, so that a later cancellation finds its replay.
func (r *rules) writeLeased(call *leasework.Call, job *leasework.Held) error {
	err := call.Write(r.tx, job)
	r.wroteLeased = r.wroteLeased || err == nil
	return err
}

// suspend closes a message, but keeps its replay if it has one.
func (r *rules) suspend(m *message) {
	r.remove(m)
	r.edit(m)
	r.freed = true

	if r.suspended == nil {
		r.suspended = map[store.Place]bool{}
	}
	r.suspended[m.place()] = true
}

// expectSuspended reads, in one query, which of the places that the requests inspect have a replay that is not open.
func (t *Tx) expectSuspended(requests []*request) (err error) {
	if !t.rules.jobs.Suspends {
		return nil
	}

	var places []store.Place
	for _, r := range requests {
		for _, at := range r.inspects {
			if t.rules.find(at.Partition, at.Offset) == nil {
				places = append(places, at)
			}
		}
	}
	if len(places) == 0 {
		return nil
	}

	t.reader.queries++
	t.reader.unopened, err = store.ReadUnopened(t.reader.ctx, t.reader.tx, t.group.Name, places)
	return err
}
