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
func (d *Dispatcher) ClaimAnswered(claim commit.Claim, answers []pg.Claiming) {
	j := claim.(*Claim)
	if j.misnamed(answers) && d.tasks.Go(func() { d.claimAgain(j, answers[0].Cursor) }) {
		return
	}
	d.mu.Lock()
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
		got = d.entryAnswered(j, e, a) || got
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
		j.Set.pace.Learn(backlog, claimed)
	}
	c := j.Call
	c.claiming = false
	j.Set.throttle.refund(c, answers)
	if empty {
		c.empties++
	} else {
		c.empties = 0
	}
	if !got && c.concluding {
		c.lostClaims++
	}
	given := got && !c.finished
	switch {
	case given:
		d.finish(c, Outcome{Claim: j, Results: answers, recalled: runs})
	case !got && c.leaving:
		d.finish(c, Outcome{err: c.leaveErr})
	case !got:
		c.settle()
	}
	jobs := d.dispatch(j.Set)
	for _, at := range c.places { // a discovery may be served by another queue
		if at.set != j.Set && !c.claiming {
			jobs = append(jobs, d.dispatch(at.set)...)
		}
	}
	stale = stale && !j.Set.refreshing && !j.Set.gone
	j.Set.refreshing = j.Set.refreshing || stale
	d.mu.Unlock()
	d.send(jobs)
	if got && !given {
		d.GiveBackClaim(j, answers)
	}
	if len(seed) > 0 {
		d.tasks.Go(func() { d.seed(j, seed) })
	}
	if stale {
		d.tasks.Go(func() { d.refresh(j.Set) })
	}
}

// misnamed tells that the lease which was taken names a cursor that is gone: the group's cursors were deleted and made
// anew since the last claim. Nobody could extend it.
func (j *Claim) misnamed(answers []pg.Claiming) bool {
	named, _ := wireid.ParseLease(j.claims[0].Lease)
	return j.Leased && named != 0 && answers[0].Outcome == pg.Claimed && answers[0].Cursor != named
}

// claimAgain gives a misnamed lease back, so that the next claim names the cursor that there is.
func (d *Dispatcher) claimAgain(j *Claim, cursor int64) {
	ctx, cancel := context.WithTimeout(d.tasks.Context(), d.timing.Database)
	defer cancel()
	if err := d.db.GiveBack(ctx, j.claims[0].Lease, []int64{cursor}); err != nil {
		d.ClaimFailed(j, err)
		return
	}
	d.ClaimAnswered(j, []pg.Claiming{{Outcome: pg.Beyond, Cursor: cursor, Newest: -1}})
}

// entryAnswered moves one entry on; true when it was claimed.
func (d *Dispatcher) entryAnswered(j *Claim, e *readyEntry, a *pg.Claiming) bool {
	if a.Outcome != pg.Locked {
		e.locked = 0
	}
	if a.Outcome == pg.Empty || a.Outcome == pg.Leased {
		e.unavailableAt = e.tried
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
		// Nothing was written since: what was thought to be there is not, and would be claimed for ever.
		if e.newest == e.asked {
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
		d.retryIn(e, delayed, max(d.clock.UntilVisible(e.partition.ID, &e.set.queue.Options, a), time.Millisecond))
	case pg.Locked:
		if e.locked++; e.locked <= quickLocked {
			e.become(ready)
		} else {
			d.retryIn(e, blocked, d.timing.LockedRetry)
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
func (d *Dispatcher) retryIn(e *readyEntry, state entryState, wait time.Duration) {
	e.become(state)
	s := e.set
	if s.gone {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(wait, func() {
		d.mu.Lock()
		if e.timer == timer {
			e.become(ready)
		}
		d.serveAndUnlock(s)
	})
	e.timer = timer
}

// ClaimFailed implements commit.Dispatcher. The partitions are tried again, and a call that cannot wait gets the error.
func (d *Dispatcher) ClaimFailed(claim commit.Claim, err error) {
	j := claim.(*Claim)
	d.mu.Lock()
	defer d.mu.Unlock()
	pause, contended := d.timing.FailureRetry, pg.Classify(err) == pg.Contended
	if contended || errors.Is(err, contract.ErrTimeout) { // others may have them at once
		pause = d.timing.LockedRetry
	}
	for _, e := range j.entries {
		e.dirty = true
		d.retryIn(e, blocked, pause)
	}
	c := j.Call
	c.claiming = false
	mayHaveConsumed := !j.Leased && (errors.Is(err, contract.ErrResponseLost) || errors.Is(err, pg.ErrUnknownOutcome))
	switch {
	case errors.Is(err, contract.ErrClosed), mayHaveConsumed, (!c.req.Wait || c.concluding) && !contended:
		d.finish(c, Outcome{err: fmt.Errorf("pop failed: %w", contract.MarkUnreachable(err))})
	case c.leaving:
		d.finish(c, Outcome{err: c.leaveErr})
	}
	c.settle()
}

// seed gives the group cursors in partitions that are newer than its registration, or that it pins.
func (d *Dispatcher) seed(j *Claim, entries []*readyEntry) {
	ctx, cancel := d.contextOf(j.Set, d.timing.Database)
	defer cancel()
	ids := make([]int64, len(entries))
	for i, e := range entries {
		ids[i] = e.partition.ID
	}
	start := j.Call.start
	if start.Mode == pg.StartNew && d.Expected(j.Queue, j.Call.req.Group, j.Call.req.Partition) {
		start.Mode = pg.StartAll
	}
	there, err := d.db.SeedCursors(ctx, j.Set.key.group, ids, start)
	if err != nil && !errors.Is(err, pg.ErrNoGroup) && d.tasks.Context().Err() == nil {
		d.log.Warn("cursors not made, will try again", zap.String("code", "WG0419"), zap.Error(err))
	}
	d.mu.Lock()
	if errors.Is(err, pg.ErrNoGroup) {
		d.remove(j.Set, contract.ErrGone)
	}
	if err == nil {
		entries = slices.DeleteFunc(entries, func(e *readyEntry) bool {
			return !slices.Contains(there, e.partition.ID) && d.vanished(e)
		})
	}
	d.unblock(entries, err)
	d.serveAndUnlock(j.Set)
}

// vanished forgets an entry whose partition was taken away while it was idle; called with mu held. Pops of that
// partition alone begin anew: there may be another one of its name.
func (d *Dispatcher) vanished(e *readyEntry) bool {
	e.become(idle)
	delete(e.set.entries, e.partition.ID)
	d.catalog.EvictPartition(e.partition)
	if l := e.set.pinned[e.partition.Name]; l != nil {
		for el := l.Front(); el != nil; {
			c := el.Value.(*Call)
			if el = el.Next(); !c.claiming { // else it is of the other one that it claims
				d.finish(c, Outcome{err: contract.ErrGone})
			}
		}
	}
	return true
}

// unblock lets entries be tried again that waited for the outcome err; called with mu held.
func (d *Dispatcher) unblock(entries []*readyEntry, err error) {
	for _, e := range entries {
		switch {
		case e.set.gone || e.state != blocked || e.timer != nil:
		case err != nil:
			d.retryIn(e, blocked, d.timing.FailureRetry)
		default: // in front: at the end of many that need the same, a pop would meet all of them first
			e.become(ready)
			e.set.ready.MoveToFront(e.element)
		}
	}
}

// refresh reads the set's queue again after a claim found that it had changed.
func (d *Dispatcher) refresh(s *ReadySet) {
	ctx, cancel := d.contextOf(s, d.timing.Database)
	defer cancel()
	q, err := d.catalog.Reload(ctx, s.key.queue)
	d.mu.Lock()
	s.refreshing = false
	if err == nil && q == nil {
		d.remove(s, contract.ErrGone)
	}
	if q != nil {
		s.configured(q)
	}
	waiting := make([]*readyEntry, 0, len(s.blocked))
	for e := range s.blocked {
		waiting = append(waiting, e)
	}
	d.unblock(waiting, err)
	d.serveAndUnlock(s)
}

// DropAbandoned leaves out the claims whose set is gone, as all are after a failover, or whose pop has ended.
func (d *Dispatcher) DropAbandoned(claims []commit.Claim) []commit.Claim {
	if len(claims) == 0 {
		return claims
	}
	var late []*Claim
	d.mu.Lock()
	claims = slices.DeleteFunc(claims, func(claim commit.Claim) bool {
		j := claim.(*Claim)
		switch {
		case j.Set.gone: // only a call that was interrupted during this claim has not ended yet
			d.finish(j.Call, Outcome{err: j.Call.leaveErr})
		case j.Call.gone.Load():
			late = append(late, j)
		}
		return j.Set.gone || j.Call.gone.Load()
	})
	d.mu.Unlock()
	for _, j := range late {
		d.ClaimFailed(j, contract.ErrTimeout)
	}
	return claims
}

// OverRate notes that the group's rate limit has refused a claim.
func (d *Dispatcher) OverRate(s *ReadySet) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s.throttle.allowance = 0
}
