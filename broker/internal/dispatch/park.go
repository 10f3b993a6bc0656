package dispatch

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/internal/domain/longpoll"
	"waggle/internal/lib/chans"
	"waggle/internal/lib/fairshare"
	"waggle/pg"
)

// Call is one attempt of a pop. It waits in ready sets until a claim succeeds, its time is over or its client leaves.
// From Serve on, Dispatcher.mu guards its mutable fields.
type Call struct {
	req        Request
	maxBytes   int      // PopRequest.MaxBytes, or 0
	start      pg.Start // of a pinned group that is not registered
	discovered int64    // the fingerprint of the queues that a discovery has found
	leftOut    []leftOut
	lost       int64 // the newest queue that it waited at and that is gone, or whose group is
	seq        uint64
	arrived    time.Time
	places     []parkedAt
	parked     bool
	claiming   bool
	empties    int       // claims in a row that met only empty partitions
	finished   bool      // done has been sent to, or will never be
	held       time.Time // when minPopWaitTime began
	filled     bool      // how long that was is counted
	holdOver   bool
	concluding bool     // its time is over; it only waits for a look and what that brings
	leaving    bool     // it ends as soon as no claim is in flight for it
	leaveErr   error    // what a leaving call ends with if its claim brings nothing
	piloted    *Piloted // the autopilot's choice for the claim that is made
	done       chan Outcome
	settled    chan struct{} // a claim for the call has been answered without giving it anything
	span       trace.Span    // of the request, nil if it is not traced
	// allowance, if positive, is what the group's rate limit leaves for the claim that is being made, by the
	// reading at allowedAt.
	allowance int
	allowedAt time.Time
	// concludingSince is when concluding was set, and lostClaims counts the claims without messages since then.
	concludingSince time.Time
	lostClaims      int
	// undecidedChecks counts how often the call has waited for the claims of others.
	undecidedChecks int
	// cutoff is the dispatcher's sequence number from which news no longer keep a concluding call waiting, or 0.
	cutoff uint64
	// displaced says that the call's set was dropped, and that interrupt has added the call to Dispatcher.expecting.
	displaced bool
	// abandonedClaim says that the call gave up on a claim that has committed, or may still commit.
	abandonedClaim bool
	// gone withdraws a claim that has not been sent yet. It is set once the call has finished or is cancelled.
	gone atomic.Bool
	// confirmed says that a poll has found the same queues as the discovery, and that none has changed since.
	confirmed bool
	// triedReplays are the sets whose replays the call has looked for.
	triedReplays []*ReadySet
	// unreadableClaims is for key and message delivery; see deferUnreadable.
	unreadableClaims map[*messageSet]unreadableClaim
}

type parkedAt struct {
	set     *ReadySet
	list    *list.List
	element *list.Element
}

// errLateAutoAck is contract.ErrTimeout for a call that may have consumed messages.
var errLateAutoAck = fmt.Errorf("%w: %w", contract.ErrTimeout, pg.ErrUnknownOutcome)

// NewCall copies the request for one attempt. arrived is when the pop's first attempt began, and span may be nil.
func NewCall(req Request, arrived time.Time, span trace.Span) *Call {
	return &Call{
		req: req, arrived: arrived, span: span, done: make(chan Outcome, 1), settled: make(chan struct{}, 1),
	}
}

// Request returns the call's copy of its request. It must not change once the call has been passed to the dispatcher.
func (c *Call) Request() *Request { return &c.req }

// Arrived returns when the pop's first attempt began.
func (c *Call) Arrived() time.Time { return c.arrived }

// StartAt sets where the group of a pinned pop starts if it has no cursor. Call it before Serve.
func (c *Call) StartAt(start pg.Start) { c.start = start }

// Discovered records the fingerprint of the queues that a pop by namespace or task has found. The call ends with
// ErrQueueAppeared when that changes. Call it before Serve.
func (c *Call) Discovered(fingerprint int64) { c.discovered = fingerprint }

// LeaveOut records a discovered queue in which the group is still being registered. The call ends with ErrQueueAppeared
// once the queue has had more than that many registrations. Call it before Serve.
func (c *Call) LeaveOut(q *catalog.Queue, registrations int64) {
	c.leftOut = append(c.leftOut, leftOut{q.Activity, registrations})
}

// HasLeftOut reports whether LeaveOut has been called.
func (c *Call) HasLeftOut() bool { return len(c.leftOut) > 0 }

// Displaced reports, after Serve, whether one of the call's ready sets was dropped while it waited.
func (c *Call) Displaced() bool { return c.displaced }

// settle tells the call, if it listens, that its claim brought nothing.
func (c *Call) settle() { chans.Signal(c.settled) }

// park lets the call wait in the sets, in the order of arrival; called with mu held.
func (d *Dispatcher) park(c *Call, sets []*ReadySet) {
	c.parked = true
	d.waiting++
	if c.req.Discovery {
		d.discoveries[c] = struct{}{}
	}
	for _, s := range sets {
		s.messages.revisit(c)
		l := s.parked
		if c.req.Pinned {
			if l = s.pinned[c.req.Partition]; l == nil {
				l = list.New()
				s.pinned[c.req.Partition] = l
			}
			if p := d.catalog.CachedPartition(catalog.PartitionKey{
				QueueID: s.key.queue, Name: c.req.Partition,
			}); p != nil && s.entries[p.ID] != nil {
				s.due[s.entries[p.ID]] = struct{}{}
			}
		}
		after := l.Back()
		for after != nil && after.Value.(*Call).seq > c.seq {
			after = after.Prev()
		}
		var element *list.Element
		if after == nil {
			element = l.PushFront(c)
		} else {
			element = l.InsertAfter(c, after)
		}
		c.places = append(c.places, parkedAt{set: s, list: l, element: element})
	}
}

func (d *Dispatcher) unpark(c *Call) {
	c.gone.Store(c.finished)
	if !c.parked {
		return
	}
	c.parked = false
	d.waiting--
	delete(d.discoveries, c)
	for _, at := range c.places {
		at.list.Remove(at.element)
		if c.req.Pinned && at.list.Len() == 0 && at.set.pinned[c.req.Partition] == at.list {
			delete(at.set.pinned, c.req.Partition)
		}
	}
	c.places = nil
}

// finish ends a call; called with mu held.
func (d *Dispatcher) finish(c *Call, outcome Outcome) {
	if c.finished {
		return
	}
	if errors.Is(outcome.err, contract.ErrClosed) && c.req.Wait {
		outcome.err = nil // its client asks again, elsewhere
	}
	c.finished = true
	d.unpark(c)
	c.done <- outcome
}

// interrupt unparks a call and ends it with err. An autoAck call first waits for its claim in flight, because the
// messages of that claim cannot be given back. It is called with mu held.
func (d *Dispatcher) interrupt(c *Call, err error) {
	// The queue can be created again before the pop begins again. A discovery expects new queues from its start.
	if errors.Is(err, contract.ErrGone) && !c.req.Discovery {
		c.displaced = true
		c.lost = max(c.lost, c.places[0].set.key.queue)
		d.expecting[c] = struct{}{}
	}

	if c.claiming && c.req.AutoAck {
		c.leaving, c.leaveErr = true, err
		d.unpark(c)
		return
	}
	d.finish(c, Outcome{err: err})
}

// Serve makes claims for the call until one succeeds or its time is over. The deadline applies only if the request
// waits. An empty outcome follows a poll that began after the pop arrived, except after Pause or Drain.
func (d *Dispatcher) Serve(ctx context.Context, c *Call, sets []*ReadySet, deadline time.Time) (Outcome, error) {
	c.maxBytes = max(c.req.MaxBytes, 0)
	var jobs []*Claim
	d.mu.Lock()
	d.seq++
	c.seq = d.seq
	for _, s := range sets {
		if s.gone {
			d.mu.Unlock()
			return Outcome{}, contract.ErrGone
		}
		s.used = time.Now()
	}
	if d.paused.Load() {
		d.mu.Unlock()
		return Outcome{}, nil
	}
	if d.draining {
		deadline = d.shorten(deadline)
	}
	d.park(c, sets)
	for _, s := range sets {
		jobs = append(jobs, d.dispatch(s)...)
	}
	waits := c.req.Wait && !c.claiming
	d.mu.Unlock()
	d.send(jobs)
	if waits {
		fairshare.Leave(ctx)
	}
	chans.Signal(c.req.Submitted)
	patience := c.arrived.Add(d.timing.Database)
	if c.req.Wait {
		d.wake() // the first re-check comes soon
		if outcome, over, err := d.waitUntil(ctx, c, deadline); over {
			return outcome, err
		}
		patience = time.Now().Add(d.timing.Grace)
	}
	ctx, cancel := context.WithDeadlineCause(ctx, patience, contract.ErrTimeout)
	defer cancel()
	outcome, err := d.conclude(ctx, c, sets)
	if err != nil && errors.Is(context.Cause(ctx), contract.ErrTimeout) {
		mayHaveClaimed := c.abandonedClaim || outcome.mayHaveClaimed()
		err = contract.Unavailable(contract.ErrTimeout)
		if c.req.AutoAck && mayHaveClaimed {
			err = errLateAutoAck
		}
	}
	return outcome, err
}

// waitUntil returns over when the call has ended before the deadline.
func (d *Dispatcher) waitUntil(
	ctx context.Context, c *Call, deadline time.Time,
) (outcome Outcome, over bool, err error) {
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	for firstClaim := c.settled; ; firstClaim = nil {
		select {
		case outcome = <-c.done:
			return outcome, true, outcome.err
		case <-ctx.Done():
			outcome, err = d.cancel(ctx, c)
			return outcome, true, err
		case <-firstClaim:
			if len(c.done) == 0 { // it has brought nothing
				fairshare.Leave(ctx)
			}
		case <-timer.C:
			return outcome, false, nil
		case <-longpoll.Ended(ctx):
			return outcome, false, nil
		}
	}
}

// cancel ends a call whose context has ended. An autoAck claim that was already sent cannot be given back, so the call
// waits for it and returns its messages: the caller may still be able to deliver them.
func (d *Dispatcher) cancel(ctx context.Context, c *Call) (Outcome, error) {
	if !c.req.AutoAck || errors.Is(context.Cause(ctx), contract.ErrTimeout) {
		return d.abandon(c), ctx.Err()
	}

	d.mu.Lock()
	d.interrupt(c, ctx.Err())
	c.gone.Store(true)
	d.mu.Unlock()

	var outcome Outcome
	select {
	case outcome = <-c.done:
	case <-time.After(d.timing.Database):
		return d.abandon(c), errLateAutoAck
	}

	switch {
	case outcome.Claim != nil && outcome.Claim.Leased:
		d.GiveBackClaim(outcome.Claim, outcome.Results)
	case outcome.mayHaveClaimed():
		return outcome, outcome.err
	}
	return Outcome{}, ctx.Err()
}

// abandon ends a call that nobody waits for any more. What a claim in flight brings is given back when it comes.
func (d *Dispatcher) abandon(c *Call) Outcome {
	d.mu.Lock()
	already := c.finished
	c.abandonedClaim = c.claiming
	c.finished = true
	d.unpark(c)
	d.mu.Unlock()
	if already {
		outcome := <-c.done
		c.abandonedClaim = c.abandonedClaim || outcome.mayHaveClaimed()
		if outcome.Claim != nil {
			d.GiveBackClaim(outcome.Claim, outcome.Results)
		}
	}
	return Outcome{}
}

// conclude ends a call whose time is over, or that had none: only after a look at the database that began after the
// call came, and after the claims which that look led to.
func (d *Dispatcher) conclude(ctx context.Context, c *Call, sets []*ReadySet) (Outcome, error) {
	for _, s := range sets {
		d.mu.Lock()
		built := s.awaitBuilt()
		d.mu.Unlock()
		select {
		case <-built:
		case outcome := <-c.done:
			return outcome, outcome.err
		case <-ctx.Done():
			return d.cancel(ctx, c)
		}
	}
	for {
		next, over := d.lastTry(c, sets)
		if over {
			select {
			case outcome := <-c.done: // sent before the call was ended
				return outcome, outcome.err
			default:
				return Outcome{}, nil
			}
		}
		select {
		case outcome := <-c.done:
			return outcome, outcome.err
		case <-ctx.Done():
			return d.cancel(ctx, c)
		case <-next:
		}
	}
}

// lastTry gives the call everything that could still have something for it. It reports over once the call has ended
// empty, else a channel that says when to try again.
func (d *Dispatcher) lastTry(c *Call, sets []*ReadySet) (next <-chan struct{}, over bool) {
	var jobs []*Claim
	d.mu.Lock()
	defer func() {
		d.mu.Unlock()
		d.send(jobs)
	}()
	if !c.concluding {
		c.concludingSince = time.Now()
	}
	c.concluding = true
	d.setCutoff(c, sets)
	switch {
	case c.finished:
		return nil, true
	case c.claiming:
		return c.settled, false
	case !d.hasPolled(c, sets):
		return d.lookFor(c, sets), false
	}
	for _, s := range sets {
		if !s.gone && !s.isBuilt() {
			return s.awaitBuilt(), false // the look found that cursors were moved: what is known is being read again
		}
	}
	c.holdOver = true
	for _, s := range sets {
		if c.claiming || s.gone {
			continue
		}
		s.reviveFor(c)
		s.messages.revisit(c)
		jobs = append(jobs, d.dispatch(s)...)
	}
	unreadable, awaitsDownload := d.stallOf(c, sets)
	switch {
	case c.claiming:
		return c.settled, false
	case c.missedReplays(sets):
		d.finish(c, Outcome{err: ErrReplayDue})
		return nil, true
	case awaitsDownload, d.undecided(c, sets):
		again := make(chan struct{})
		time.AfterFunc(d.undecidedDelay(c, sets), func() { close(again) })
		return again, false
	case unreadable != nil:
		d.finish(c, Outcome{err: unreadable})
		return nil, true
	case c.deferredError() != nil:
		d.finish(c, Outcome{err: c.deferredError()})
		return nil, true
	}
	c.finished = true
	d.unpark(c)
	return nil, true
}

// undecidedDelay backs off where many pops compete, whose checks would otherwise take the processor from their claims.
// A partition that becomes ready is offered to the call without a check.
func (d *Dispatcher) undecidedDelay(c *Call, sets []*ReadySet) time.Duration {
	const popsPerStep, maxSteps = 8, 100
	pops := 0
	for _, s := range sets {
		pops += s.parked.Len()
	}

	steps := min(c.undecidedChecks*c.undecidedChecks, pops/popsPerStep, maxSteps)
	c.undecidedChecks++
	return d.timing.UndecidedRetry * time.Duration(1+steps)
}

// reviveFor lets entries be tried that were not since the call came: leases may have been released by acks, and delays
// shortened by configurations, on other brokers that no hint told of.
func (s *ReadySet) reviveFor(c *Call) {
	tries := 0
	for _, waiting := range []map[*readyEntry]struct{}{s.leased, s.delayed} {
		for e := range waiting {
			if e.tried.Before(c.arrived) && c.takes(e) {
				e.become(suspect)
				if tries++; tries == maxCandidates {
					return
				}
			}
		}
	}
}

// takes tells whether the call could be given the entry.
func (c *Call) takes(e *readyEntry) bool {
	return !c.req.Pinned || c.req.Partition == e.partition.Name
}

// undecided tells that something is on its way that the call may yet get: entries that cannot be claimed for a moment,
// or what a claim for another call leaves over. Pinned pops are served first, however late they come: what they leave
// is not waited for again and again.
func (d *Dispatcher) undecided(c *Call, sets []*ReadySet) bool {
	for _, s := range sets {
		if s.messages != nil && !s.gone && s.messages.owes(c) || s.awaitsRate(c) {
			return true
		}
		if d.full() && s.ready.Len()+s.suspects.Len() > 0 {
			return true
		}
		for e := range s.blocked {
			if c.takes(e) && !c.isDoneWith(e) && e.locked < maxLocked {
				return true
			}
		}
		for e := range s.claiming {
			if c.takes(e) && !c.isDoneWith(e) && (!e.pinned || c.req.Pinned || e.tried.Before(c.arrived)) {
				return true
			}
		}
	}
	return false
}

// Draining reports whether Drain has been called.
func (d *Dispatcher) Draining() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.draining
}

// Drain ends the waiting pops, spread over the given time so that their clients do not all reconnect at once. Later
// pops wait only briefly.
func (d *Dispatcher) Drain(spread time.Duration) {
	d.mu.Lock()
	if !d.draining {
		close(d.drained)
	}
	d.draining = true
	calls := d.parkedCalls()
	d.mu.Unlock()
	i := 0
	for c := range calls {
		if !c.req.Wait {
			continue // it is on its way out
		}
		time.AfterFunc(spread*time.Duration(i)/time.Duration(len(calls)), func() { d.letGo(c) })
		i++
	}
}

// parkedCalls are the calls that wait; called with mu held.
func (d *Dispatcher) parkedCalls() map[*Call]struct{} {
	calls := map[*Call]struct{}{}
	for _, s := range d.sets {
		for c := range s.calls() {
			calls[c] = struct{}{}
		}
	}
	for c := range d.discoveries {
		calls[c] = struct{}{}
	}
	return calls
}

// shorten is the deadline of a pop that comes while the broker drains.
func (d *Dispatcher) shorten(deadline time.Time) time.Time {
	if soon := time.Now().Add(d.timing.DrainingWait); soon.Before(deadline) {
		return soon
	}
	return deadline
}

func (d *Dispatcher) letGo(c *Call) {
	d.mu.Lock()
	defer d.mu.Unlock()
	c.leaving = true
	if !c.claiming {
		d.finish(c, Outcome{})
	}
}

// Pause stops or resumes all deliveries. Waiting calls end empty, and their pops continue in AwaitResume.
func (d *Dispatcher) Pause(on bool) {
	d.mu.Lock()
	if d.paused.Swap(on) == on {
		d.mu.Unlock()
		return
	}
	close(d.pauseMoved)
	d.pauseMoved = make(chan struct{})
	calls := map[*Call]struct{}{}
	if on {
		calls = d.parkedCalls()
	}
	d.mu.Unlock()
	for c := range calls {
		if c.req.Wait {
			d.letGo(c)
		}
	}
}

// PopsPaused reports whether all deliveries are paused.
func (d *Dispatcher) PopsPaused() bool { return d.paused.Load() }

// AwaitResume reports whether pops may proceed. While they are paused, and if wait is set, it waits until the deadline.
func (d *Dispatcher) AwaitResume(ctx context.Context, wait bool, deadline time.Time) bool {
	for d.paused.Load() {
		d.mu.Lock()
		paused, moved, drained := d.paused.Load(), d.pauseMoved, d.drained
		if d.draining {
			deadline, drained = d.shorten(deadline), nil
		}
		left := time.Until(deadline)
		wait = wait && paused && left > 0
		if wait {
			d.waiting++
		}
		d.mu.Unlock()
		if !wait {
			return !paused
		}
		fairshare.Leave(ctx)
		over := outlast(ctx, left, moved, drained)
		d.mu.Lock()
		d.waiting--
		d.mu.Unlock()
		if over {
			return false
		}
	}
	return true
}

// outlast waits for the pause to change; over when the call ends before.
func outlast(ctx context.Context, left time.Duration, moved, drained <-chan struct{}) (over bool) {
	timer := time.NewTimer(left)
	defer timer.Stop()
	select {
	case <-moved:
		return false
	case <-timer.C:
	case <-ctx.Done():
	case <-longpoll.Ended(ctx):
	case <-drained:
	}
	return true
}
