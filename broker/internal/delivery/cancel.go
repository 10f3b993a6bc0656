package delivery

import (
	"context"
	"errors"
	"slices"
	"time"

	"waggle/broker/internal/delivery/store"
	"waggle/broker/internal/download"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/storage/migration"
	"waggle/internal/storage/objectread"
)

// A cancelled message is never delivered again. One that waits is settled at once, and a leased one when its lease
// ends. An unread one gets a row, which makes the group pass it. The same commit asks for the cancellation of the
// flows that the job runs. A job with undos is the exception: see undo.go.

// Inspect returns where a message stands, as of the group's next round.
func (g *Group) Inspect(ctx context.Context, at store.Place) (standing jobinfo.Standing, err error) {
	err = g.awaitAt(ctx, []store.Place{at}, nil, func(r *rules) (err error) {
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
		err := g.awaitAt(ctx, rest, nil, func(r *rules) (err error) {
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
func (g *Group) Cancel(ctx context.Context, at store.Place, transactionID string) (jobinfo.State, error) {
	wait := g.engine.config.Downloads.NewWait(time.Now(), objectread.Random)
	defer wait.Close()

	for {
		var c cancellation
		err := g.awaitAt(ctx, []store.Place{at}, wait, func(r *rules) (err error) {
			c, err = g.applyCancel(r, at, transactionID)
			return err
		})

		switch {
		case err != nil:
			return "", err
		case errors.Is(c.refusal, errCannotCancel):
			if err := g.enable(ctx, store.EnableCancels, g.ID); err != nil {
				return "", err
			}
		case download.IsPending(c.refusal) && wait.Await():
		case c.refusal != nil:
			return "", c.refusal
		default:
			g.announce(ctx, c)
			return c.state, nil
		}
	}
}

// errCannotCancel says that the group lacks JobSettings.Cancels.
var errCannotCancel = errors.New("the group has had no cancellation")

// cancellation is what a round has made of a call of Cancel.
type cancellation struct {
	state   jobinfo.State
	refusal error
	changed bool
	// resumed says that a suspended job has become due for its undos.
	resumed bool
	// hasChildren is set by the commit.
	hasChildren *bool
}

func (g *Group) applyCancel(r *rules, at store.Place, transactionID string) (c cancellation, err error) {
	if !r.jobs.Cancels {
		return cancellation{refusal: errCannotCancel}, nil
	}

	wasResumed := r.resumed
	c.state, c.changed, err = r.cancel(at, transactionID)
	if isUnreadable(err) {
		return cancellation{refusal: err}, nil
	}
	c.resumed = r.resumed && !wasResumed

	c.hasChildren = new(bool)
	mayHaveChildren := r.jobs.Suspends && g.engine.config.DB.HasStep(migration.ChildCancellations)
	if mayHaveChildren && (c.changed || c.state == jobinfo.Cancelling) { // it may be undoing because it has failed
		r.cursor(at.Partition) // makes the round commit
		store.QueueCancelChildren(r.tx, g.Queue, at, c.hasChildren)
	}
	return c, err
}

// announce follows the commit of a cancellation.
func (g *Group) announce(ctx context.Context, c cancellation) {
	if c.changed {
		audit.CountCommitted(ctx, "jobs", 1)
	}
	if *c.hasChildren {
		g.engine.config.ParentCancelled()
	}
	if c.resumed {
		_ = g.OpenReplays() // otherwise the next poll finds the job
	}
}

// awaitAt runs work on some messages, in the first round that has not read too much. The wait may be nil.
func (g *Group) awaitAt(ctx context.Context, places []store.Place, wait *download.Wait, work func(*rules) error) error {
	for ctx.Err() == nil {
		var deferred bool
		apply := func(r *rules) error {
			deferred = r.log.exhausted()
			if deferred {
				return nil
			}
			return work(r)
		}
		err := g.await(&request{items: 1, partition: places[0].Partition, inspects: places, wait: wait, apply: apply})
		if err != nil || !deferred {
			return err
		}
	}
	return context.Cause(ctx)
}

func (r *rules) inspect(at store.Place) (jobinfo.Standing, error) {
	standing, err := r.standingAt(at)
	if err != nil {
		return standing, err
	}
	return r.addUndoing(at, standing)
}

func (r *rules) standingAt(at store.Place) (jobinfo.Standing, error) {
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

// cancel changes nothing if it returns an *UnreadableError.
func (r *rules) cancel(at store.Place, transactionID string) (state jobinfo.State, changed bool, err error) {
	standing, err := r.inspect(at)
	if err != nil || standing.State == "" || standing.State.Final() {
		return standing.State, false, err
	}
	if standing.Undoing {
		return jobinfo.Cancelling, false, nil
	}
	position, err := r.log.position(at.Partition)
	if err != nil {
		return "", false, err
	}

	if m := r.find(at.Partition, at.Offset); m != nil {
		state, changed, err = r.cancelOpen(m)
	} else {
		state, err = r.cancelNotOpen(at, transactionID, standing.State)
		changed = err == nil
	}

	// After a seek, a message can be both unread and a replay.
	if err == nil && position.isUnread(at.Offset) {
		r.log.cancel(at)
	}
	return state, changed, err
}

func (r *rules) cancelOpen(m *message) (state jobinfo.State, changed bool, err error) {
	if m.cancelled {
		return jobinfo.Cancelling, false, nil
	}

	// After a seek, a message can be both open and suspended.
	if !m.replayed && r.jobs.Suspends {
		r.edits.settledReplays = append(r.edits.settledReplays, m.place())
		r.flowMarks = append(r.flowMarks, m.place())
	}

	if m.leased {
		next := m.status
		next.cancelled = true
		r.update(m, next)
		return jobinfo.Cancelling, true, nil
	}

	err = r.endCancelled(m, "", "")
	if !m.settled {
		return jobinfo.Cancelling, true, err
	}
	return jobinfo.Cancelled, true, err
}

func (r *rules) cancelNotOpen(at store.Place, transactionID string, state jobinfo.State) (jobinfo.State, error) {
	if isUndoing, err := r.undoNotOpen(at, state); isUndoing || err != nil {
		return jobinfo.Cancelling, err
	}

	if state == jobinfo.Ready || state == jobinfo.Suspended {
		r.edits.settledReplays = append(r.edits.settledReplays, at)
	}
	if state == jobinfo.Suspended {
		r.flowMarks = append(r.flowMarks, at)
	}
	r.cursor(at.Partition) // makes the round commit
	r.counts.Cancelled++

	cancelled := entry{Place: at, Happening: store.Happening{State: jobinfo.Cancelled}}
	if transactionID != "" {
		cancelled.id = hashID(transactionID)
	}
	r.record(cancelled)
	return jobinfo.Cancelled, nil
}

// endCancelled settles a cancelled message, unless it has undos. The outcome is empty if no handler has started on it.
func (r *rules) endCancelled(m *message, outcome jobinfo.Outcome, errorText string) error {
	ended := r.ending(m, outcome)
	ended.errorText = shorten(errorText)
	if isUndoing, err := r.undoCancelled(m); isUndoing || err != nil {
		r.record(ended)
		return err
	}

	ended.State = jobinfo.Cancelled
	r.record(ended)

	r.settle(m)
	r.freed = true
	r.counts.Cancelled++
	return nil
}
