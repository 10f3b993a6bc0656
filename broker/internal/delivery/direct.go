package delivery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/delivery/store"
	"waggle/pg"
)

// A direct round takes one round trip, and so never holds the group's lock while the network is crossed. It serves the
// two requests of a group that keeps up with its producers: a claim of a few new messages, and acks that complete
// leased messages. The cached state proposes the writes, and the database checks them against the current rows. A claim
// follows a look, unless this broker has appended its messages or a peer has announced them. What is refused goes on to
// an ordinary round.

// maxDirectMisses caps the back-off after direct rounds that were refused, at 31 rounds.
const maxDirectMisses = 6

// directPace skips direct rounds while they keep being refused. Only the group's rounds change it.
type directPace struct {
	misses atomic.Int32
	skips  int
}

func (p *directPace) allows() bool {
	if p.skips > 0 {
		p.skips--
		return false
	}
	return true
}

func (p *directPace) record(missed bool) {
	if !missed {
		p.misses.Store(0)
		return
	}
	misses := min(p.misses.Load()+1, maxDirectMisses)
	p.misses.Store(misses)
	p.skips = 1<<(misses-1) - 1
}

// directRound is a plan and its outcome.
type directRound struct {
	tx    *Tx
	write store.Direct
	// state is the one that the plan was made from. planned has the history of the acks.
	state   *state
	planned *rules

	acks      []*request
	completed map[*message]struct{}
	// claims share one feed. The taker gets all its records.
	claims  []*request
	taker   *request
	records []*Record

	acked, claimed bool
	// undrained are the claims for which an open message has become ready, or may have.
	undrained map[*request]bool
	// leavesLimited is Claimed.LeavesLimited.
	leavesLimited bool
	// wasOutdated says that the claim was refused for no reason that the state shows afterwards.
	wasOutdated bool
}

// tryDirect answers the requests that direct rounds can serve, and returns the others.
func (g *Group) tryDirect(ctx context.Context, requests []*request) []*request {
	if slices.ContainsFunc(requests, func(r *request) bool { return !r.suitsDirect() }) {
		return requests
	}
	collectFeeds(requests)

	d := g.planDirect(requests, false)
	if d == nil {
		return g.tryAfterLook(ctx, requests)
	}
	if d.writes() && !d.pace().allows() {
		return requests
	}

	requests = d.run(ctx, requests)
	if d.wasOutdated {
		requests = g.tryAfterLook(ctx, requests)
	}
	if d.writes() {
		d.pace().record(len(requests) > 0)
	}
	return requests
}

// tryAfterLook looks a second time if another broker has been faster. That look usually finds nothing left.
func (g *Group) tryAfterLook(ctx context.Context, requests []*request) []*request {
	const maxLooks = 2

	l := g.planLook(requests)
	if l == nil || !g.lookPace.allows() {
		return requests
	}

	for looks := 1; l != nil && l.run(ctx); looks++ {
		d := g.planDirect(requests, true)
		if d == nil {
			break
		}
		requests = d.run(ctx, requests)
		if d.claimed && d.write.Claim != nil {
			g.claimPace.record(false)
		}
		if !d.wasOutdated || looks == maxLooks {
			break
		}
		l = g.planLook(requests)
	}

	g.lookPace.record(len(requests) > 0)
	if l != nil && l.err != nil && ctx.Err() != nil { // an ordinary round would report only that time is up
		return fail(requests, l.err)
	}
	return requests
}

// fail answers the requests, and so leaves none.
func fail(requests []*request, err error) []*request {
	for _, r := range requests {
		r.done(err)
	}
	return nil
}

// writes is false if the claims have nothing to take, and there are no acks.
func (d *directRound) writes() bool { return d.write.Ack != nil || d.write.Claim != nil }

func (d *directRound) pace() *directPace {
	if d.write.Claim != nil {
		return &d.tx.group.claimPace
	}
	return &d.tx.group.ackPace
}

// run carries out the plan for the requests, and returns those that it has not answered.
func (d *directRound) run(ctx context.Context, requests []*request) []*request {
	if !d.writes() {
		d.claimed = true
		rest := d.answer()
		if wait := d.planned.rateWait; wait > 0 {
			d.tx.group.engine.config.Notify(&Event{Group: d.tx.group, Wake: wait})
		}
		return rest
	}

	err := d.commit(ctx)
	if err != nil && pg.Classify(err) == pg.Contended && !errors.Is(err, pg.ErrUnknownOutcome) {
		return requests
	}
	if err != nil {
		return fail(requests, err)
	}

	event := d.end()
	rest := d.answer()
	d.tx.group.engine.config.Notify(event)
	return rest
}

// commit runs the transaction. If its response is lost, it runs it again, which finds the first attempt's changes by
// their tokens.
func (d *directRound) commit(ctx context.Context) error {
	run := d.tx.group.engine.config.Run
	lost := run(ctx, &pg.Bundle{Locks: d.write.Queue, Relaxed: true}, false)
	if !errors.Is(lost, pg.ErrUnknownOutcome) {
		return lost
	}

	backoff := roundRetry.Start()
	for range roundTries {
		err := run(ctx, &pg.Bundle{Locks: d.write.Queue}, true)
		if err == nil && !d.write.Matched && !d.onlyUnwrittenAcks() {
			return fmt.Errorf("%w; the group has changed since", lost)
		}
		if err == nil {
			return nil
		}

		again := errors.Is(err, pg.ErrUnknownOutcome) || pg.Classify(err) == pg.Contended
		if !again || backoff.Wait(ctx) != nil {
			break
		}
	}
	return lost
}

// onlyUnwrittenAcks reports whether the round has no claim, and the change log shows that its acks were not applied.
func (d *directRound) onlyUnwrittenAcks() bool {
	complete := d.write.Wrote(d.write.Token) // the log reaches back to the cached state
	return d.write.Claim == nil && complete && !d.write.Wrote(d.write.Ack.Token)
}

// end brings the cached state up to date, and gives the acks their results.
func (d *directRound) end() *Event {
	g := d.tx.group
	if !d.write.Matched {
		return &Event{Group: g}
	}
	d.acked = d.write.Ack != nil && d.write.Wrote(d.write.Ack.Token)
	d.claimed = d.write.Claim == nil || d.write.Wrote(d.write.Claim.Token)

	g.stateMu.Lock()
	defer g.stateMu.Unlock()

	event := d.catchUp()
	if d.acked {
		for _, r := range d.acks {
			r.completed(d.planned.jobs.History, d.released)
		}
	}
	return event
}

func (d *directRound) catchUp() *Event {
	t, g := d.tx, d.tx.group
	partitions := d.write.Partitions()
	t.lock.Locked.Now = d.write.Now
	d.undrained = map[*request]bool{}
	if !t.isOvertaken(d.state) && !t.catchUp() {
		g.dropState()
		for _, r := range d.claims {
			d.undrained[r] = true
		}
		return &Event{Group: g, Available: true, Announce: partitions[0], Partitions: partitions}
	}

	t.rules = t.newRules(nil)
	t.rules.rateWait = d.planned.rateWait
	if d.acked {
		t.rules.attempts = d.planned.attempts
		for i := range t.rules.attempts {
			t.rules.attempts[i].Ended = d.write.Now.UnixMicro()
		}
		t.rules.freed = true
		t.rules.history, t.rules.counts = d.planned.history, d.planned.counts
		t.wasLimited = t.rules.reachesLimit(len(d.completed))
	}
	for _, r := range d.claims {
		d.undrained[r] = t.rules.hasReady(r.claim)
	}
	d.wasOutdated = !d.claimed && !d.isBlocked(t.rules)
	return t.event(partitions)
}

// released reports whether a lease holds nothing but the completed messages.
func (d *directRound) released(lease uuid.UUID) bool {
	for m := range d.state.leases[lease] {
		if _, completed := d.completed[m]; !completed {
			return false
		}
	}
	return true
}

// answer ends the requests that were served, and returns the others.
func (d *directRound) answer() (rest []*request) {
	for _, r := range d.acks {
		if d.acked {
			r.done(nil)
		} else {
			rest = append(rest, r)
		}
	}

	if d.claimed && !d.readAnnounced() {
		return slices.Concat(rest, []*request{d.giveBack()}, d.claims)
	}
	if !d.claimed || !d.deliver() {
		return append(rest, d.claims...)
	}
	for _, record := range d.records {
		d.taker.claim.Feed.remove(record.Partition)
	}
	for _, r := range d.claims {
		r.claimed.Drained = !d.undrained[r]
		r.claimed.Incomplete = d.undrained[r]
		r.claimed.LeavesLimited = d.leavesLimited
		r.done(nil)
	}
	return rest
}

// deliver gives the records to their claim. It reports false if their lease has ended, as it may have while a lost
// response was being recovered.
func (d *directRound) deliver() bool {
	if d.taker == nil {
		return true
	}

	leased := slices.DeleteFunc(d.write.Rows, func(row store.Row) bool {
		return !row.Leased || row.Lease != d.taker.claim.Lease
	})
	if len(leased) != len(d.records) {
		return false
	}

	at := leased[0].FirstDelivered
	result := &d.taker.claimed
	result.At = time.UnixMicro(at)
	for _, record := range d.records {
		result.Messages = append(result.Messages, Delivered{Record: record, Attempt: 1, FirstDelivered: at})
	}
	return true
}
