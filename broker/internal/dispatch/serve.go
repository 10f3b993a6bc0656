package dispatch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch/poller"
	"waggle/internal/domain/longpoll"
	"waggle/internal/lib/chans"
	"waggle/internal/lib/fairshare"
	"waggle/pg"
)

// errLateAutoAck is contract.ErrTimeout for a call that may have consumed messages.
var errLateAutoAck = fmt.Errorf("%w: %w", contract.ErrTimeout, pg.ErrUnknownOutcome)

// Serve makes claims for the call until one succeeds or its time is over. The deadline applies only if the request
// waits. An empty outcome follows a poll that began after the pop arrived, except after Pause or Drain.
func (d *Dispatcher) Serve(ctx context.Context, c *Call, sets []*ReadySet, deadline time.Time) (Outcome, error) {
	d.mu.Lock()
	err := d.admit(c, sets)
	deadline, _ = d.gate.limit(deadline, d.timing)
	entered := c.phase
	d.unlock()
	if entered == created {
		return Outcome{}, err
	}

	if c.req.Wait && !entered.hasClaim() {
		fairshare.Leave(ctx)
	}
	chans.Signal(c.req.Submitted)
	if !c.req.Wait {
		return c.conclude(ctx, c.arrived.Add(d.timing.Database))
	}

	d.poller.Reschedule()
	if outcome, hasEnded := c.waitUntil(ctx, deadline); hasEnded {
		return outcome, outcome.err
	}
	return c.conclude(ctx, time.Now().Add(d.timing.Grace))
}

// admit puts the call in line, unless a set is gone or pops are paused.
func (d *Dispatcher) admit(c *Call, sets []*ReadySet) error {
	now := time.Now()
	for _, s := range sets {
		if s.isDropped {
			return contract.ErrGone
		}
		s.usedAt = now
	}
	if d.PopsPaused() {
		return nil
	}

	c.dispatcher, c.sets, c.sequence = d, sets, d.nextSequence()
	c.apply(admitted)
	for _, s := range sets {
		s.dispatch()
	}
	return nil
}

// waitUntil waits for the call to end before the deadline. Like conclude, cancel and abandon, it takes the lock itself.
func (c *Call) waitUntil(ctx context.Context, deadline time.Time) (_ Outcome, hasEnded bool) {
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()

	for firstClaimEnds := c.claimEnds; ; firstClaimEnds = nil {
		select {
		case outcome := <-c.done:
			return outcome, true
		case <-ctx.Done():
			return c.cancel(ctx), true
		case <-firstClaimEnds:
			if len(c.done) == 0 { // it has brought nothing, so the pop now waits
				fairshare.Leave(ctx)
			}
		case <-timer.C:
			return Outcome{}, false
		case <-longpoll.Ended(ctx):
			return Outcome{}, false
		}
	}
}

// conclude ends a call whose time is over, or that had none. It fails with ErrTimeout at the limit.
func (c *Call) conclude(ctx context.Context, limit time.Time) (Outcome, error) {
	ctx, cancel := context.WithDeadlineCause(ctx, limit, contract.ErrTimeout)
	defer cancel()

	outcome := c.awaitConclusion(ctx)
	switch {
	case outcome.err == nil || !errors.Is(context.Cause(ctx), contract.ErrTimeout):
		return outcome, outcome.err
	case c.req.AutoAck && outcome.mayHaveClaimed():
		return outcome, errLateAutoAck
	}
	return outcome, contract.Unavailable(contract.ErrTimeout)
}

func (c *Call) awaitConclusion(ctx context.Context) Outcome {
	for {
		c.dispatcher.mu.Lock()
		progress := c.tryToConclude()
		c.dispatcher.unlock()
		if progress == nil {
			return <-c.done
		}

		select {
		case outcome := <-c.done:
			return outcome
		case <-ctx.Done():
			return c.cancel(ctx)
		case <-progress:
		}
	}
}

// tryToConclude offers the call everything that could still have messages for it. It returns nil once the call has
// finished, and otherwise a channel that says when to try again.
func (c *Call) tryToConclude() (progress <-chan struct{}) {
	if c.phase == finished {
		return nil
	}
	if c.overdueSince.IsZero() {
		if loaded := c.awaitLoad(); loaded != nil {
			return loaded
		}
		c.overdueSince = time.Now()
		c.apply(timeRanOut)
	}
	if len(c.sets) > 0 {
		c.sets[0].mode.timeUp(c)
	}

	if c.phase.hasClaim() {
		return c.claimEnds
	}
	if polled := c.awaitPoll(); polled != nil {
		return polled
	}
	if loaded := c.awaitLoad(); loaded != nil { // the poll has found that cursors were moved
		return loaded
	}

	c.partition.fill.end()
	for _, s := range c.sets {
		s.recheckFor(c)
		s.mode.consider(c)
		s.dispatch()
		if c.phase.hasClaim() {
			return c.claimEnds
		}
	}
	return c.finishUnlessPending()
}

func (c *Call) finishUnlessPending() (progress <-chan struct{}) {
	var o outlook
	for _, s := range c.sets {
		s.mode.assess(c, &o)
	}

	switch {
	case o.mayHaveReplay:
		c.finish(Outcome{err: ErrReplayDue})
	case o.isPending:
		again := make(chan struct{})
		time.AfterFunc(c.nextPendingDelay(), func() { close(again) })
		return again
	default:
		c.finish(Outcome{err: o.failure})
	}
	return nil
}

// nextPendingDelay backs off where many pops compete, whose checks would otherwise take the processor from their
// claims. A partition that becomes ready is offered to the call without a check.
func (c *Call) nextPendingDelay() time.Duration {
	const popsPerStep, maxSteps = 8, 100
	pops := 0
	for _, s := range c.sets {
		if line := s.waiters.line(c.unpinnedLine); line != nil {
			pops += line.Len()
		}
	}

	steps := min(c.pendingChecks*c.pendingChecks, pops/popsPerStep, maxSteps)
	c.pendingChecks++
	return c.dispatcher.timing.PendingRetry * time.Duration(1+steps)
}

// awaitPoll returns nil if the call's sets have been polled since it arrived, and otherwise requests that.
func (c *Call) awaitPoll() <-chan struct{} {
	watches := make([]*poller.Watch, len(c.sets))
	for i, s := range c.sets {
		watches[i] = s.watch
	}

	if c.HasLeftOut() { // only a full poll looks for queues
		return c.dispatcher.poller.AwaitFull(c.arrived, watches...)
	}
	return c.dispatcher.poller.Await(c.arrived, watches...)
}

// awaitLoad returns nil if all of the call's sets are loaded, and otherwise hurries the first that is not.
func (c *Call) awaitLoad() <-chan struct{} {
	index := slices.IndexFunc(c.sets, (*ReadySet).isLoading)
	if index < 0 {
		return nil
	}
	return c.sets[index].loading.hurry()
}

// cancel ends a call whose context has ended. An autoAck claim that was already sent cannot be given back, so the call
// waits for it and returns its messages: the caller may still be able to deliver them.
func (c *Call) cancel(ctx context.Context) Outcome {
	if !c.req.AutoAck || errors.Is(context.Cause(ctx), contract.ErrTimeout) {
		return c.abandon(ctx.Err())
	}

	d := c.dispatcher
	d.mu.Lock()
	c.dismiss(ctx.Err())
	c.withdrawn.Store(true)
	d.unlock()

	var outcome Outcome
	select {
	case outcome = <-c.done:
	case <-time.After(d.timing.Database):
		return c.abandon(errLateAutoAck)
	}

	switch {
	case outcome.Claim != nil && outcome.Claim.Leased:
		outcome.Claim.GiveBack(outcome.Results)
	case outcome.mayHaveClaimed():
		return outcome
	}
	return Outcome{err: ctx.Err()}
}

// abandon ends the call with the error, and gives back whatever has been claimed for it.
func (c *Call) abandon(err error) Outcome {
	c.dispatcher.mu.Lock()
	hadClaim := c.phase.hasClaim()
	c.finish(Outcome{})
	c.dispatcher.unlock()

	outcome := <-c.done
	if outcome.Claim != nil {
		outcome.Claim.GiveBack(outcome.Results)
	}
	return Outcome{err: err, hasAbandonedClaim: hadClaim || outcome.mayHaveClaimed()}
}
