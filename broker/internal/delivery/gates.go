package delivery

import (
	"math"
	"time"

	"waggle/broker/internal/delivery/store"
)

// gate is a limit, or its part for one value.
type gate = store.Gate

// gateOf returns the budget's gate on a classified route.
func (b *budget) gateOf(r route) gate {
	if b.by == 0 {
		return gate{Limit: b.Name}
	}
	_, value := r.Argument(b.argument)
	return gate{Limit: b.Name, Value: value}
}

// leaseCounts are derived from the open messages of the group and its siblings, so they cannot drift.
type leaseCounts struct {
	// leasedAt counts the leased messages of each gate, and fullGates those that have their declared concurrency.
	leasedAt  map[gate]int
	fullGates int
	// unclassifiedLeases counts the group's leased messages that any limit might have to count.
	unclassifiedLeases int
	// leasedBlindly counts the unclassified ones of its siblings, by each limit that they may have. They count at all
	// its gates. The empty name stands for every limit.
	leasedBlindly map[string]int
	// reopened has the gates at which a job may have waited when a lease ended, since the last event. The zero gate
	// stands for any.
	reopened map[gate]struct{}
}

// countAtGates adds a leased message of the group to the counts of its limits, or removes it from them.
func (s *routing) countAtGates(m *message, sign int) {
	if !s.hasLimits() {
		return
	}

	reduced, isClassified := s.reduce(m.route)
	if isClassified {
		s.countRoute(reduced, sign)
		return
	}

	s.unclassifiedLeases += sign
	if s.unclassifiedLeases == 0 {
		s.reopened[gate{}] = struct{}{}
	}
}

// countSibling is countAtGates for a row of another priority, which only the claims of that can classify.
func (s *routing) countSibling(leases store.Leases, sign int) {
	change := sign * leases.Count
	reduced, isClassified := s.reduce(leases.Route)
	if isClassified {
		s.countRoute(reduced, change)
		return
	}

	if !leases.Route.Known {
		addCount(s.leasedBlindly, "", change)
	}
	for _, b := range s.ruleOf(leases.Route.Task).budgets {
		addCount(s.leasedBlindly, b.Name, change)
	}
	s.app.unparksAll = s.app.unparksAll || sign < 0
}

// addCount returns the count from before.
func addCount[K comparable](counts map[K]int, key K, change int) (before int) {
	before = counts[key]
	if before+change == 0 {
		delete(counts, key)
	} else {
		counts[key] = before + change
	}
	return before
}

func (s *routing) countRoute(reduced route, change int) {
	rule := s.ruleOf(reduced.Task)
	if !rule.waitsForLeases {
		return
	}

	for _, b := range rule.budgets {
		g := b.gateOf(reduced)
		before := addCount(s.leasedAt, g, change)
		wasFull := b.Concurrency > 0 && before >= b.Concurrency
		isFull := b.Concurrency > 0 && before+change >= b.Concurrency
		if isFull && !wasFull {
			s.fullGates++
		}
		if wasFull && !isFull {
			s.fullGates--
		}

		if wasFull && !isFull || change < 0 && s.app.mayHaveWaited(g) {
			s.unparkGate(g)
			s.reopened[g] = struct{}{}
		}
	}
}

// mayHoldJobs reports whether time, or the end of a lease, can let a job pass that is not an open message yet.
func (s *routing) mayHoldJobs() bool {
	return s.hasRates || s.fullGates > 0 || s.unclassifiedLeases > 0 || s.app != nil
}

// freePlaces returns how many more messages the concurrency allows at a gate.
func (s *routing) freePlaces(g gate, concurrency int) int {
	if concurrency == 0 {
		return math.MaxInt32
	}
	return concurrency - s.leasedAt[g] - s.leasedBlindly[g.Limit] - s.leasedBlindly[""]
}

// roomAt returns how many more jobs may pass a gate now. If none may, the wait is until one might, or 0 if that takes
// the end of a lease.
func (r *rules) roomAt(g gate, n numbers) (room int, wait time.Duration) {
	if n.held > 0 {
		return 0, n.held
	}

	room = r.freePlaces(g, n.Concurrency)
	if room <= 0 || n.Rate == 0 {
		return room, 0
	}

	tokens, wait := r.tokensAt(g, n.Limit)
	return min(room, tokens), wait
}

// checkGate reports whether a job of the task may pass the gate, and otherwise returns the wait of roomAt. In doubt it
// reports true, which leads to mayLease.
func (r *rules) checkGate(task string, b *budget, g gate) (isOpen bool, wait time.Duration) {
	if r.app != nil && !r.isSharing && r.positionAt(g, task) < 0 {
		return true, 0 // nobody would tell this task that the gate has opened
	}
	n, isKnown := r.numbersAt(b, g)
	if !isKnown {
		return true, 0
	}

	room, wait := r.roomAt(g, n)
	switch {
	case room <= 0:
		r.stopYielding(g)
	case r.yields(turn{g, task}, room, n.PerSecond()):
		wait = yieldWait
	default:
		return true, 0
	}

	r.addWaiter(g, task)
	return false, wait
}

// checkGates is checkGate for a reduced route's gates with a value, or for those without.
func (r *rules) checkGates(reduced route, withValue bool) (isOpen bool, wait time.Duration) {
	if b := r.stuckAt(reduced, withValue); b != nil {
		return r.checkGate(reduced.Task, b, b.gateOf(reduced))
	}

	for _, b := range r.ruleOf(reduced.Task).budgets {
		if withValue != (b.by != 0) {
			continue
		}
		if isOpen, wait := r.checkGate(reduced.Task, b, b.gateOf(reduced)); !isOpen {
			return false, wait
		}
	}
	return true, 0
}

// isOpenFor reports whether the gates that all jobs of the task must pass are open. It notes the wait for the round's
// event.
func (r *rules) isOpenFor(task string) bool {
	if r.unclassifiedLeases > 0 && r.ruleOf(task).waitsForLeases {
		return false
	}

	isOpen, wait := r.checkGates(route{Task: task}, false)
	if !isOpen {
		r.noteWait(wait)
	}
	return isOpen
}

// isOpen is isOpenFor with all gates of a reduced route.
func (r *rules) isOpen(reduced route) bool {
	if !r.isOpenFor(reduced.Task) {
		return false
	}

	isOpen, wait := r.checkGates(reduced, true)
	if !isOpen {
		r.noteWait(wait)
	}
	return isOpen
}

// noteWait follows a refusal, with the wait of roomAt.
func (r *rules) noteWait(wait time.Duration) {
	r.rateWait = sooner(r.rateWait, wait)
	if r.app != nil {
		r.rateWait = sooner(r.rateWait, recheckInterval)
	}
}

// sooner returns the shorter of two waits, of which 0 stands for none.
func sooner(a, b time.Duration) time.Duration {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// mayLease is admits for a job that the claim is about to lease. It first reads all that the job's limits depend on.
func (c *claimer) mayLease(classified route) (bool, error) {
	if !c.admits(c.claim, classified) {
		return false, nil
	}
	if c.app == nil || !c.ruleOf(classified.Task).isLimited() {
		return true, nil
	}

	if err := c.share(); err != nil {
		return false, err
	}
	if err := c.learnOverrides(classified); err != nil {
		return false, err
	}
	return c.admits(c.claim, classified), nil
}

// pass charges a delivery to the gates of its route.
func (r *rules) pass(m *message) {
	for _, b := range r.ruleOf(m.route.Task).budgets {
		g := b.gateOf(m.route)
		if n, _ := r.numbersAt(b, g); n.Rate > 0 {
			r.spendToken(g, b, n.Limit)
		}
		r.noteServed(g, m.route.Task)
	}
}

// takeReopened reports whether a job of the group may wait at a gate that has had room since the last call, and still
// has. It also notes the other priorities that wait there.
func (r *rules) takeReopened() (reopened bool) {
	for g := range r.reopened {
		if g == (gate{}) {
			reopened = reopened || r.unclassifiedLeases == 0
			continue
		}

		n, _ := r.numbersAt(r.budgets[g.Limit], g)
		if r.freePlaces(g, n.Concurrency) > 0 && (n.Concurrency > 0 || n.Rate == 0) {
			reopened = reopened || g.Value == 0 || len(r.lanesAt[g]) > 0
			r.callWaiters(g)
		}
	}
	clear(r.reopened)
	return reopened
}
