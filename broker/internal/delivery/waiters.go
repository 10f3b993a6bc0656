package delivery

import (
	"slices"
	"time"

	"waggle/broker/internal/delivery/store"
)

// Tasks and priorities that share a gate have different workers and rounds, so whichever asked first would take all.
// A task that is refused while its claim has room therefore joins the gate's list of waiters, which is stored, and
// leaves it with its next job. A claim yields to the waiters of a higher priority, and leaves those of its own their
// share. The lists only decide who goes first: one that is lost or outdated exceeds no limit.

const (
	// yieldWait is the time after which a claim that has yielded tries again.
	yieldWait = 25 * time.Millisecond
	// yieldLimit is how long room is left to a waiter that does not take it. Its job or its worker may be gone.
	yieldLimit = 300 * time.Millisecond
	// waitersKept is how long a list is stored, for the brokers that have not read it.
	waitersKept = time.Minute
)

// waitingLists is a group's cache of those lists.
type waitingLists struct {
	// waiters are in the order of their refusals. No list is empty, or changed in place.
	waiters map[gate][]store.Waiter
	// wholeGates are those without a value that have a list.
	wholeGates map[gate]struct{}
	// yielding has the gates whose room this broker is leaving to a waiter.
	yielding map[gate]yield
}

type yield struct {
	to    store.Waiter
	since time.Time
}

// turn is the use of a gate by one task.
type turn struct {
	gate
	task string
}

func newWaitingLists() waitingLists {
	return waitingLists{
		waiters: map[gate][]store.Waiter{}, wholeGates: map[gate]struct{}{}, yielding: map[gate]yield{},
	}
}

// mayHaveWaited reports whether the end of a lease can matter at a gate below its declared concurrency.
func (a *sharedApp) mayHaveWaited(g gate) bool {
	return a != nil && (len(a.waiters[g]) > 0 || a.mayHave(gate{Limit: g.Limit}) && g.Value != 0)
}

func (s *routing) setWaiters(g gate, waiters []store.Waiter) {
	a := s.app
	if len(waiters) == 0 {
		delete(a.waiters, g)
		delete(a.wholeGates, g)
		delete(a.yielding, g)
		return
	}

	if len(a.waiters) > 2*MaxOpen {
		a.waitingLists = newWaitingLists()
	}
	a.waiters[g] = waiters
	if g.Value == 0 {
		a.wholeGates[g] = struct{}{}
	}
}

// changeWaiters is setWaiters for the transaction to store.
func (r *rules) changeWaiters(g gate, waiters []store.Waiter) {
	if r.waitedBefore == nil {
		r.waitedBefore = map[gate][]store.Waiter{}
	}
	if _, isChanged := r.waitedBefore[g]; !isChanged {
		r.waitedBefore[g] = r.app.waiters[g]
	}
	r.setWaiters(g, waiters)
}

func (r *rules) removeWaiter(g gate, gone store.Waiter) {
	isGone := func(w store.Waiter) bool { return w == gone }
	r.changeWaiters(g, slices.DeleteFunc(slices.Clone(r.app.waiters[g]), isGone))
}

// positionAt returns the index of the group's task in a gate's list, or -1.
func (s *routing) positionAt(g gate, task string) int {
	isOwn := func(w store.Waiter) bool { return w.Priority == s.app.priority && w.Task == task }
	return slices.IndexFunc(s.app.waiters[g], isOwn)
}

// stuckAt returns the limit of a route that has held it longest or will, if that is beyond yieldLimit. Its task must
// not wait at the others, whose room it could not take. It looks at the gates with a value, or at those without.
func (r *rules) stuckAt(reduced route, withValue bool) (stuck *budget) {
	budgets := r.ruleOf(reduced.Task).budgets
	if !r.isSharing || len(budgets) < 2 {
		return nil
	}

	longest := yieldLimit
	for _, b := range budgets {
		if withValue != (b.by != 0) {
			continue
		}

		g := b.gateOf(reduced)
		n, isKnown := r.numbersAt(b, g)
		room, held := r.roomAt(g, n)
		if i := r.positionAt(g, reduced.Task); i >= 0 {
			held += r.now.Sub(time.UnixMicro(r.app.waiters[g][i].Since))
		}
		if isKnown && room <= 0 && held > longest {
			stuck, longest = b, held
		}
	}
	return stuck
}

// addsWaiters reports whether a refusal now shows that a worker could have taken the job.
func (r *rules) addsWaiters() bool { return r.isSharing && r.claiming != nil && r.claiming.room > 0 }

// addWaiter follows a refusal.
func (r *rules) addWaiter(g gate, task string) {
	if !r.addsWaiters() || r.positionAt(g, task) >= 0 {
		return
	}

	w := store.Waiter{Task: task, Priority: r.app.priority, Since: r.now.UnixMicro()}
	w.Partition = r.claiming.anyPartition()
	r.changeWaiters(g, append(slices.Clone(r.app.waiters[g]), w))
}

// anyPartition returns one that the claim has reason to look at.
func (c *claimer) anyPartition() int64 {
	if first := c.claim.Feed.order.Front(); first != nil {
		return first.Value.(*unreadPartition).id
	}
	for class := range classes {
		if first := c.ready[class].Front(); first != nil {
			return first.Value.(*partition).id
		}
	}
	return 0
}

// noteServed follows a delivery through a gate.
func (r *rules) noteServed(g gate, task string) {
	if r.app == nil {
		return
	}

	if r.served == nil {
		r.served = map[turn]int{}
	}
	r.served[turn{g, task}]++
	if r.overtaking == task {
		r.overtaking = ""
	}
	if i := r.positionAt(g, task); i >= 0 {
		r.removeWaiter(g, r.app.waiters[g][i])
	}
}

// yields reports whether a task must leave the room at a gate to its waiters. The rate is per second, or 0.
func (r *rules) yields(t turn, room int, rate float64) bool {
	for r.app != nil {
		first, mustYield := r.firstAhead(t, room, rate)
		if mustYield && first.Priority == r.app.priority && r.overtaking == t.task {
			return false // two tasks could otherwise leave their gates to each other for ever
		}
		if !mustYield || !r.addsWaiters() {
			return mustYield
		}

		current := r.app.yielding[t.gate]
		if current.to != first {
			r.app.yielding[t.gate] = yield{to: first, since: r.now}
			r.call(first)
			return true
		}
		if r.now.Sub(current.since).Abs() < yieldLimit {
			return true
		}
		r.removeWaiter(t.gate, first)
		r.overtaking = t.task
	}
	return false
}

// firstAhead returns a waiter to which the task must yield. Those of its own priority that this round has not served
// get a place each if they were refused earlier. Once the task has had its share of the rate, they also get as many
// as it would have had.
func (r *rules) firstAhead(t turn, room int, rate float64) (first store.Waiter, mustYield bool) {
	earlier, others := 0, 0
	isPassed := false
	for _, w := range r.app.waiters[t.gate] {
		switch {
		case w.Priority < r.app.priority:
			return w, true
		case w.Priority > r.app.priority:
		case w.Task == t.task:
			isPassed = true
		case r.served[turn{t.gate, w.Task}] == 0:
			if others == 0 {
				first = w
			}
			others++
			if !isPassed {
				earlier++
			}
		}
	}
	if others == 0 || room <= earlier {
		return first, others > 0
	}

	served := r.served[t]
	hasHadShare := served > 0 && float64(served) >= rate*r.owedTime(t).Seconds()
	return first, hasHadShare && room <= others*(served+1)
}

// owedTime returns a task's share of the time for which it had been a waiter when the round served it.
func (r *rules) owedTime(t turn) (waited time.Duration) {
	equals := 0
	for _, w := range r.waitedBefore[t.gate] {
		if w.Priority != r.app.priority {
			continue
		}

		equals++
		if w.Task == t.task {
			waited = r.now.Sub(time.UnixMicro(w.Since))
		}
	}
	return waited / time.Duration(max(equals, 1))
}

// stopYielding follows the sight of a gate without room.
func (r *rules) stopYielding(g gate) {
	if r.isSharing {
		delete(r.app.yielding, g)
	}
}

// callWaiters has the round's event wake the highest priority that waits at a gate.
func (r *rules) callWaiters(g gate) {
	if r.app == nil || len(r.app.waiters[g]) == 0 {
		return
	}
	r.call(slices.MinFunc(r.app.waiters[g], func(a, b store.Waiter) int { return int(a.Priority) - int(b.Priority) }))
}

func (r *rules) call(w store.Waiter) {
	if w.Priority == r.app.priority || w.Partition == 0 {
		return
	}
	if r.called == nil {
		r.called = map[uint8]int64{}
	}
	r.called[w.Priority] = w.Partition
}

// dropIdleWaiters ends a claim. A task can have been refused for a partition that another broker had emptied.
func (c *claimer) dropIdleWaiters() {
	if !c.isSharing {
		return
	}

	for g := range c.app.wholeGates {
		for _, w := range c.app.waiters[g] {
			isOwner := func(owner string) bool { return owner == w.Task }
			isOwn := w.Priority == c.app.priority && c.offers(c.claim, w.Task)
			if isOwn && c.limitedLanes[w.Task] == 0 && !c.claim.Feed.has(isOwner) && !c.claim.FeedIsPartial {
				c.removeWaiter(g, w)
			}
		}
	}
}
