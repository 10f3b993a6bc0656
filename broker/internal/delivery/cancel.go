package delivery

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/broker/internal/delivery/store"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// A cancelled message is never delivered again. One that waits is settled at once, and a leased one when its lease
// ends. An unread one gets a row, which makes the group pass it. The same commit asks for the cancellation of the
// flows that the job runs.

// Inspect returns where a message stands, as of the group's next round.
func (g *Group) Inspect(ctx context.Context, at store.Place) (standing jobinfo.Standing, err error) {
	err = g.awaitAt(ctx, []store.Place{at}, func(r *rules) (err error) {
		standing, err = r.inspect(at)
		return err
	})
	return standing, err
}

// InspectAll is Inspect for many messages, in as few rounds as their reads allow.
func (g *Group) InspectAll(ctx context.Context, places []store.Place) ([]jobinfo.Standing, error) {
	standings := make([]jobinfo.Standing, 0, len(places))
	for len(standings) < len(places) {
		rest := places[len(standings):min(len(places), len(standings)+roundItems)]
		var found []jobinfo.Standing
		err := g.awaitAt(ctx, rest, func(r *rules) (err error) {
			found, err = r.inspectFirst(rest)
			return err
		})
		if err != nil {
			return nil, err
		}
		standings = append(standings, found...)
	}
	return standings, nil
}

// inspectFirst inspects messages until the round has read too much, and at least one.
func (r *rules) inspectFirst(places []store.Place) (standings []jobinfo.Standing, _ error) {
	var wanted []want
	for i, at := range places {
		if i == 0 || at.Partition != places[i-1].Partition {
			wanted = append(wanted, want{partition: at.Partition})
		}
	}
	if err := r.log.expectPartitions(wanted); err != nil {
		return nil, err
	}

	for _, at := range places {
		standing, err := r.inspect(at)
		if err != nil {
			return nil, err
		}
		standings = append(standings, standing)
		if r.log.exhausted() {
			break
		}
	}
	return standings, nil
}

// Cancel returns Cancelled, Cancelling, Settled, or nothing if there is no such message. The transaction ID may be
// empty.
func (g *Group) Cancel(ctx context.Context, at store.Place, transactionID string) (state jobinfo.State, err error) {
	enable := &pg.Bundle{Locks: func(batch *pgx.Batch) { store.EnableCancels(batch, g.ID) }}
	for {
		var enabled, changed, hasChildren bool
		err = g.awaitAt(ctx, []store.Place{at}, func(r *rules) (err error) {
			enabled = r.jobs.Cancels
			if enabled {
				state, changed, err = r.cancel(at, transactionID)
			}
			if changed && r.jobs.Suspends && g.engine.config.DB.HasStep(migration.ChildCancellations) {
				store.QueueCancelChildren(r.tx, g.Queue, at, &hasChildren)
			}
			return err
		})
		if changed && err == nil {
			audit.CountCommitted(ctx, "jobs", 1)
		}
		if hasChildren && err == nil {
			g.engine.config.ParentCancelled()
		}
		if enabled || err != nil {
			return state, err
		}

		err = g.engine.config.Run(ctx, enable, true)
		if err != nil && !errors.Is(err, pg.ErrUnknownOutcome) {
			return "", err
		}
	}
}

// awaitAt runs work on some messages, in the first round that has not read too much.
func (g *Group) awaitAt(ctx context.Context, places []store.Place, work func(*rules) error) error {
	for ctx.Err() == nil {
		var deferred bool
		apply := func(r *rules) error {
			deferred = r.log.exhausted()
			if deferred {
				return nil
			}
			return work(r)
		}
		err := g.await(&request{items: 1, partition: places[0].Partition, inspects: places, apply: apply})
		if err != nil || !deferred {
			return err
		}
	}
	return context.Cause(ctx)
}

func (r *rules) inspect(at store.Place) (jobinfo.Standing, error) {
	position, err := r.locate(at.Partition)
	if err != nil {
		return jobinfo.Standing{}, err
	}
	if m := r.find(at.Partition, at.Offset); m != nil {
		return m.standing(), nil
	}
	if replay, err := r.unopenedReplay(at); replay.State != "" || err != nil {
		return replay, err
	}

	state, err := r.stateOfNotOpen(at, position)
	return jobinfo.Standing{State: state}, err
}

func (m *message) standing() jobinfo.Standing {
	standing := jobinfo.Standing{
		Attempt: int(m.attempts), Failures: int(m.failures + m.expiries),
		Cancelling: m.cancelled, LastError: m.lastError,
	}
	switch {
	case m.leased:
		standing.State, standing.Due = jobinfo.Leased, time.UnixMicro(m.due)
		standing.Lease = m.lease
		if started := m.attemptStart(); started != 0 {
			standing.Started = time.UnixMicro(started)
		}
	case m.delayed:
		standing.State, standing.Due = jobinfo.RetryWait, time.UnixMicro(m.due)
	case m.heap == nil:
		standing.State = jobinfo.BehindKey
	default:
		standing.State = jobinfo.Ready
	}
	return standing
}

// unopenedReplay returns no state unless the message waits in the table of replays, as of this round.
func (r *rules) unopenedReplay(at store.Place) (jobinfo.Standing, error) {
	switch {
	case slices.Contains(r.edits.settledReplays, at):
		return jobinfo.Standing{}, nil
	case r.suspended[at]:
		return jobinfo.Standing{State: jobinfo.Suspended}, nil
	default:
		return r.log.unopenedReplay(at)
	}
}

func (r *rules) stateOfNotOpen(at store.Place, position *position) (jobinfo.State, error) {
	switch {
	case position.gone || at.Offset >= position.end:
		return "", nil
	case !position.isUnread(at.Offset):
		return jobinfo.Settled, nil
	}

	cancelled, err := r.log.isCancelled(at)
	if cancelled {
		return jobinfo.Cancelled, err
	}
	return jobinfo.Unread, err
}

func (p *position) isUnread(offset int64) bool {
	return offset >= p.next || p.noCursor && offset >= p.start
}

func (r *rules) cancel(at store.Place, transactionID string) (state jobinfo.State, changed bool, err error) {
	standing, err := r.inspect(at)
	if err != nil || standing.State == "" || standing.State.Final() {
		return standing.State, false, err
	}

	// After a seek, a message can be both unread and open as a replay.
	position, err := r.log.position(at.Partition)
	if err != nil {
		return "", false, err
	}
	if position.isUnread(at.Offset) {
		r.log.cancel(at)
	}

	// It can also be both open and suspended.
	m := r.find(at.Partition, at.Offset)
	if m != nil && !m.replayed && !m.cancelled && r.jobs.Suspends {
		r.edits.settledReplays = append(r.edits.settledReplays, at)
		r.cancelledSuspended = append(r.cancelledSuspended, at)
	}

	switch {
	case m == nil:
		r.cancelNotOpen(at, transactionID, standing.State)
	case !m.leased:
		r.endCancelled(m, "", "")
	case !m.cancelled:
		next := m.status
		next.cancelled = true
		r.update(m, next)
		return jobinfo.Cancelling, true, nil
	default:
		return jobinfo.Cancelling, false, nil
	}
	return jobinfo.Cancelled, true, nil
}

func (r *rules) cancelNotOpen(at store.Place, transactionID string, state jobinfo.State) {
	if state == jobinfo.Ready || state == jobinfo.Suspended {
		r.edits.settledReplays = append(r.edits.settledReplays, at)
	}
	if state == jobinfo.Suspended {
		r.cancelledSuspended = append(r.cancelledSuspended, at)
	}
	r.cursor(at.Partition) // makes the round commit
	r.counts.Cancelled++

	cancelled := entry{Place: at, Happening: store.Happening{State: jobinfo.Cancelled}}
	if transactionID != "" {
		cancelled.id = hashID(transactionID)
	}
	r.record(cancelled)
}

// endCancelled settles a cancelled message. The outcome is empty if no handler has started on it.
func (r *rules) endCancelled(m *message, outcome jobinfo.Outcome, errorText string) {
	ended := r.ending(m, outcome)
	ended.State = jobinfo.Cancelled
	ended.errorText = shorten(errorText)
	r.record(ended)

	r.settle(m)
	r.freed = true
	r.counts.Cancelled++
}
