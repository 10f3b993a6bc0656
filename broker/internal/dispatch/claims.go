package dispatch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/broker/wireid"
	"waggle/pg"
)

const (
	// An entry whose cursor a neighbour holds is tried again at once, then with pauses; a pop that wants to end waits
	// for so many tries.
	quickLocked = 2
	maxLocked   = 8
)

// ClaimAnswered implements commit.Dispatcher. It ends the call if anything was claimed, and otherwise lets it wait on.
func (w *Dispatcher) ClaimAnswered(claim commit.Claim, answers []pg.Claiming) {
	j := claim.(*Claim)
	if j.misnamed(answers) && w.crew.Go(func() { w.claimAgain(j, answers[0].Cursor) }) {
		return
	}
	w.mu.Lock()
	runs := j.recalled
	j.recalled = nil
	got, stale, empty := false, false, true
	var seed []*readyEntry
	claimed, backlog := 0, int64(0)
	for i := range answers {
		a, e := &answers[i], j.entries[i]
		if a.Cursor > 0 {
			e.cursor = a.Cursor
		}
		if a.Newest >= 0 {
			e.newest = max(e.newest, a.Newest)
		}
		got = w.entryAnswered(j, e, a) || got
		empty = empty && (a.Outcome == pg.Empty || a.Outcome == pg.Leased)
		switch a.Outcome {
		case pg.Claimed:
			claimed, backlog = claimed+1, backlog+e.newest-a.First+1
		case pg.NoCursor:
			e.cursor = 0 // it gets another one
			seed = append(seed, e)
		case pg.ClaimStale:
			stale = true
		}
	}
	if claimed > 0 {
		j.Set.pace.saw(backlog, claimed)
	}
	c := j.Call
	c.claiming = false
	j.Set.throttle.refund(c, answers)
	if empty {
		c.empties++
	} else {
		c.empties = 0
	}
	given := got && !c.finished
	switch {
	case given:
		w.finish(c, Outcome{Claim: j, Results: answers, recalled: runs})
	case !got && c.leaving:
		w.finish(c, Outcome{err: c.leaveErr})
	case !got:
		c.settle()
	}
	jobs := w.dispatch(j.Set)
	for _, at := range c.places { // a discovery may be served by another queue
		if at.set != j.Set && !c.claiming {
			jobs = append(jobs, w.dispatch(at.set)...)
		}
	}
	stale = stale && !j.Set.refreshing && !j.Set.gone
	j.Set.refreshing = j.Set.refreshing || stale
	w.mu.Unlock()
	w.send(jobs)
	if got && !given {
		w.GiveBackClaim(j, answers)
	}
	if len(seed) > 0 {
		w.crew.Go(func() { w.seed(j, seed) })
	}
	if stale {
		w.crew.Go(func() { w.refresh(j.Set) })
	}
}

// misnamed tells that the lease which was taken names a cursor that is gone: the group's cursors were deleted and made
// anew since the last claim. Nobody could extend it.
func (j *Claim) misnamed(answers []pg.Claiming) bool {
	named, _ := wireid.ParseLease(j.claims[0].Lease)
	return j.Leased && named != 0 && answers[0].Outcome == pg.Claimed && answers[0].Cursor != named
}

// claimAgain gives a misnamed lease back, so that the next claim names the cursor that there is.
func (w *Dispatcher) claimAgain(j *Claim, cursor int64) {
	ctx, cancel := context.WithTimeout(w.crew.Context(), w.timing.Database)
	defer cancel()
	if err := w.db.GiveBack(ctx, j.claims[0].Lease, []int64{cursor}); err != nil {
		w.ClaimFailed(j, err)
		return
	}
	w.ClaimAnswered(j, []pg.Claiming{{Outcome: pg.Beyond, Cursor: cursor, Newest: -1}})
}

// entryAnswered moves one entry on; true when it was claimed.
func (w *Dispatcher) entryAnswered(j *Claim, e *readyEntry, a *pg.Claiming) bool {
	if a.Outcome != pg.Locked {
		e.locked = 0
	}
	switch a.Outcome {
	case pg.Claimed:
		e.next, e.unseen = a.Last+1, 0
		if !j.Leased {
			e.settle()
			return true
		}
		e.until = time.Now().Add(time.Duration(j.claims[0].LeaseSeconds) * time.Second)
		e.become(leased)
		e.hold(j)
		return true
	case pg.Empty:
		e.next = max(e.next, a.Newest+1)
		if e.newest == e.asked { // nothing was written since: what was thought to be there is not, and would be claimed for ever
			e.newest, e.next = a.Newest, a.Newest+1
		}
		e.settle()
	case pg.Leased:
		e.until = time.Now().Add(a.Remaining)
		if e.dirty {
			e.become(suspect) // the lease may have ended since
		} else {
			e.become(leased)
		}
	case pg.NotVisible:
		w.retryIn(e, delayed, max(w.clock.UntilVisible(e.partition.ID, &e.set.queue.Options, a), time.Millisecond))
	case pg.Locked:
		if e.locked++; e.locked <= quickLocked {
			e.become(ready)
		} else {
			w.retryIn(e, blocked, w.timing.LockedRetry)
		}
	case pg.NoCursor, pg.ClaimStale:
		e.become(blocked) // until seed or refresh is done
	case pg.Beyond:
		e.become(ready)
	case pg.Changed: // the next claim says how, and it keeps its turn
		e.next = -1
		e.become(ready)
		e.set.ready.MoveToFront(e.element)
		e.set.distrust = distrust
	case pg.Longer: // mostly this broker has just written that, and will know at once
		e.dirty = e.dirty || e.unseen > 0 // it is written to all the time
		e.unseen = e.asked + 1
		e.become(ready)
		e.set.ready.MoveToFront(e.element)
	}
	return false
}

// retryIn makes the entry ready after a while; called with mu held.
func (w *Dispatcher) retryIn(e *readyEntry, state entryState, wait time.Duration) {
	e.become(state)
	s := e.set
	if s.gone {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(wait, func() {
		w.mu.Lock()
		if e.timer == timer {
			e.become(ready)
		}
		w.serveAndUnlock(s)
	})
	e.timer = timer
}

// ClaimFailed implements commit.Dispatcher. The partitions are tried again, and a call that cannot wait gets the error.
func (w *Dispatcher) ClaimFailed(claim commit.Claim, err error) {
	j := claim.(*Claim)
	w.mu.Lock()
	defer w.mu.Unlock()
	pause, contended := w.timing.FailureRetry, pg.Classify(err) == pg.Contended
	if contended || errors.Is(err, contract.ErrTimeout) { // others may have them at once
		pause = w.timing.LockedRetry
	}
	for _, e := range j.entries {
		e.dirty = true
		w.retryIn(e, blocked, pause)
	}
	c := j.Call
	c.claiming = false
	mayHaveConsumed := !j.Leased && (errors.Is(err, contract.ErrResponseLost) || errors.Is(err, pg.ErrUnknownOutcome))
	switch {
	case errors.Is(err, contract.ErrClosed), mayHaveConsumed, (!c.req.Wait || c.concluding) && !contended:
		w.finish(c, Outcome{err: fmt.Errorf("pop failed: %w", contract.MarkUnreachable(err))})
	case c.leaving:
		w.finish(c, Outcome{err: c.leaveErr})
	}
	c.settle()
}

// seed gives the group cursors in partitions that are newer than its registration, or that it pins.
func (w *Dispatcher) seed(j *Claim, entries []*readyEntry) {
	ctx, cancel := w.contextOf(j.Set, w.timing.Database)
	defer cancel()
	ids := make([]int64, len(entries))
	for i, e := range entries {
		ids[i] = e.partition.ID
	}
	start := j.Call.start
	if start.Mode == pg.StartNew && w.Expected(j.Queue, j.Call.req.Group, j.Call.req.Partition) {
		start.Mode = pg.StartAll
	}
	there, err := w.db.SeedCursors(ctx, j.Set.key.group, ids, start)
	if err != nil && !errors.Is(err, pg.ErrNoGroup) && w.crew.Context().Err() == nil {
		w.log.Warn("cursors not made, will try again", zap.String("code", "WG0419"), zap.Error(err))
	}
	w.mu.Lock()
	if errors.Is(err, pg.ErrNoGroup) {
		w.remove(j.Set, contract.ErrGone)
	}
	if err == nil {
		entries = slices.DeleteFunc(entries, func(e *readyEntry) bool {
			return !slices.Contains(there, e.partition.ID) && w.vanished(e)
		})
	}
	w.unblock(entries, err)
	w.serveAndUnlock(j.Set)
}

// vanished forgets an entry whose partition was taken away while it was idle; called with mu held. Pops of that
// partition alone begin anew: there may be another one of its name.
func (w *Dispatcher) vanished(e *readyEntry) bool {
	e.become(idle)
	delete(e.set.entries, e.partition.ID)
	w.catalog.EvictPartition(e.partition)
	if l := e.set.pinned[e.partition.Name]; l != nil {
		for el := l.Front(); el != nil; {
			c := el.Value.(*Call)
			if el = el.Next(); !c.claiming { // else it is of the other one that it claims
				w.finish(c, Outcome{err: contract.ErrGone})
			}
		}
	}
	return true
}

// unblock lets entries be tried again that waited for the outcome err; called with mu held.
func (w *Dispatcher) unblock(entries []*readyEntry, err error) {
	for _, e := range entries {
		switch {
		case e.set.gone || e.state != blocked || e.timer != nil:
		case err != nil:
			w.retryIn(e, blocked, w.timing.FailureRetry)
		default: // in front: at the end of many that need the same, a pop would meet all of them first
			e.become(ready)
			e.set.ready.MoveToFront(e.element)
		}
	}
}

// refresh reads the set's queue again after a claim found that it had changed.
func (w *Dispatcher) refresh(s *ReadySet) {
	ctx, cancel := w.contextOf(s, w.timing.Database)
	defer cancel()
	q, err := w.catalog.Reload(ctx, s.key.queue)
	w.mu.Lock()
	s.refreshing = false
	if err == nil && q == nil {
		w.remove(s, contract.ErrGone)
	}
	if q != nil {
		s.configured(q)
	}
	waiting := make([]*readyEntry, 0, len(s.blocked))
	for e := range s.blocked {
		waiting = append(waiting, e)
	}
	w.unblock(waiting, err)
	w.serveAndUnlock(s)
}

// DropAbandoned leaves out the claims whose set is gone, as all are after a failover, or whose pop has ended.
func (w *Dispatcher) DropAbandoned(claims []commit.Claim) []commit.Claim {
	if len(claims) == 0 {
		return claims
	}
	var late []*Claim
	w.mu.Lock()
	claims = slices.DeleteFunc(claims, func(claim commit.Claim) bool {
		j := claim.(*Claim)
		switch {
		case j.Set.gone: // only a call that was interrupted during this claim has not ended yet
			w.finish(j.Call, Outcome{err: j.Call.leaveErr})
		case j.Call.gone.Load():
			late = append(late, j)
		}
		return j.Set.gone || j.Call.gone.Load()
	})
	w.mu.Unlock()
	for _, j := range late {
		w.ClaimFailed(j, contract.ErrTimeout)
	}
	return claims
}

// OverRate notes that the group's rate limit has refused a claim.
func (w *Dispatcher) OverRate(s *ReadySet) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s.throttle.allowance = 0
}
