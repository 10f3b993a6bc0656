package delivery

import (
	"time"

	"waggle/broker/internal/delivery/store"
	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

const (
	// clockSlack is how far a balance may lie in the future before the clock counts as set back.
	clockSlack = 2 * time.Second
	// pruneInterval is the least time between two searches for balances that have refilled.
	pruneInterval = time.Second
)

// taskRates caches the balances of gates. A gate without one has a full bucket. A round that uses tokens appends their
// balances to a table, from which each later round reads what its broker has not seen. That is the app's limit_log, or
// the group's task_rate while its limits are not shared.
type taskRates struct {
	balances map[gate]store.Balance
	// balancesOf counts them by limit.
	balancesOf map[string]int
	// balancesVersion is the last change of the group whose row of task_rate has been read.
	balancesVersion int64
	// prunedAt is when refilled balances were last evicted, and kept is how many were left.
	prunedAt time.Time
	kept     int
}

func (s *taskRates) setBalance(g gate, balance store.Balance) {
	if _, exists := s.balances[g]; !exists {
		s.balancesOf[g.Limit]++
	}
	s.balances[g] = balance
}

func (s *routing) evictBalance(g gate) {
	delete(s.balances, g)
	addCount(s.balancesOf, g.Limit, -1)
	if s.app != nil {
		s.app.forgetBalance(g)
	}
}

// addBalances applies rows of task_rate, oldest first. Their values are not hidden.
func (s *routing) addBalances(rows []store.Usage) {
	for _, row := range rows {
		for g, balance := range row.Balances {
			if g.Value != 0 {
				g.Value = s.valueKey().Hide(g.Value)
			}
			s.setBalance(g, balance)
		}
	}
}

// usesTaskRate reports whether the group's rounds read and write that table.
func (s *routing) usesTaskRate() bool { return s.hasRates && s.app == nil }

// catchUpBalances reports false if the transaction has not read all that the cached state lacks.
func (t *Tx) catchUpBalances() bool {
	g, since := t.group, t.lock.BalancesSince
	if !g.state.usesTaskRate() {
		return true
	}
	if since == nil || since.Generation != g.generation || since.Version > g.state.balancesVersion {
		return false
	}

	g.state.addBalances(t.lock.Balances)
	g.state.balancesVersion = g.head.Version
	return true
}

// bucketAt returns the gate's bucket as of now. After the clock was set back, it refills from the first time that a
// round uses it. Without the group's lock the time is an estimate, so the bucket then counts as full, which leads to a
// round.
func (r *rules) bucketAt(g gate, limit taskinfo.Limit) bucket {
	b := bucket{rate: limit.PerSecond(), tokens: limit.Capacity()}
	balance, isUsed := r.balances[g]
	elapsed := r.now.Sub(time.UnixMicro(balance.At))
	isSetBack := elapsed < -clockSlack
	if !isUsed || isSetBack && r.log == nil {
		return b
	}

	if isSetBack {
		balance.At = r.now.UnixMicro()
		r.balances[g] = balance
	}
	b.tokens = min(balance.Tokens+max(elapsed.Seconds(), 0)*b.rate, b.tokens)
	return b
}

// tokensAt returns how many deliveries the gate's rate allows now, and the time until it allows one if that is none.
func (r *rules) tokensAt(g gate, limit taskinfo.Limit) (tokens int, wait time.Duration) {
	if _, isUsed := r.balances[g]; !isUsed && g.Value != 0 && r.hasAllBalances(g.Limit) {
		return 0, pruneInterval
	}
	b := r.bucketAt(g, limit)
	return b.available(), b.wait()
}

// hasAllBalances reports whether the group has maxOpen balances, and the limit at least an equal share of them. Its
// further values then wait until others have refilled.
func (r *rules) hasAllBalances(limit string) bool {
	return len(r.balances) >= r.jobs.MaxOpen && r.balancesOf[limit]*len(r.balancesOf) >= r.jobs.MaxOpen
}

// pruneBalances evicts those that have refilled, once their number has doubled or has reached its limit.
func (r *rules) pruneBalances() {
	hasGrown := len(r.balances) > 2*r.kept || len(r.balances) >= r.jobs.MaxOpen
	if !hasGrown || r.now.Sub(r.prunedAt).Abs() < pruneInterval {
		return
	}

	for g, balance := range r.balances {
		if r.hasRefilled(g, balance) {
			r.evictBalance(g)
		}
	}
	r.prunedAt, r.kept = r.now, len(r.balances)
}

func (r *rules) hasRefilled(g gate, balance store.Balance) bool {
	b := r.budgets[g.Limit]
	if b == nil {
		return true
	}

	n, isKnown := r.numbersAt(b, g)
	if !isKnown {
		return balance.FullAt < r.now.UnixMicro()
	}
	return n.Rate == 0 || r.bucketAt(g, n.Limit).tokens >= n.Capacity()
}

// spendToken charges a delivery to the rate of a gate.
func (r *rules) spendToken(g gate, b *budget, limit taskinfo.Limit) {
	before := store.Balance{Tokens: r.bucketAt(g, limit).tokens, At: r.now.UnixMicro(), By: b.by}
	after := before
	after.Tokens--

	const maxRefill = 100 * 365 * 24 * time.Hour // within the range of time.Duration
	seconds := min((limit.Capacity()-after.Tokens)/limit.PerSecond(), maxRefill.Seconds())
	after.FullAt = r.now.Add(time.Duration(seconds*float64(time.Second)) + time.Millisecond).UnixMicro()
	before.FullAt = after.FullAt

	if r.spent == nil {
		r.spent = map[gate]store.Balance{}
	}
	if _, isSpent := r.spent[g]; !isSpent {
		r.spent[g] = before
	}
	r.setBalance(g, after)
}

// undoUsage follows a transaction that has not committed. If it has after all, the next round reads what it has stored.
func (r *rules) undoUsage() {
	for g, before := range r.spent {
		r.setBalance(g, before)
		r.unparkGate(g)
	}
	for g, before := range r.waitedBefore {
		r.setWaiters(g, before)
		r.unparkGate(g)
	}
}

// usage returns what the transaction must store of its limits, and false if that is nothing.
func (r *rules) usage() (store.Usage, bool) {
	if len(r.spent)+len(r.waitedBefore) == 0 {
		return store.Usage{}, false
	}

	u := store.Usage{At: r.now, FullAt: r.now, Balances: map[gate]store.Balance{}, Waiters: map[gate][]store.Waiter{}}
	for g := range r.waitedBefore {
		u.Waiters[g] = r.app.waiters[g]
		u.FullAt = r.now.Add(waitersKept)
	}
	for g := range r.spent {
		u.Balances[g] = r.balances[g]
		if fullAt := time.UnixMicro(r.balances[g].FullAt); fullAt.After(u.FullAt) {
			u.FullAt = fullAt
		}
	}
	if r.app != nil {
		u.Replaces = r.app.takeReplaced(r.now)
	}
	return u, true
}

// writeUsage queues that for the commit. It follows Write, and reports false if there is nothing.
func (t *Tx) writeUsage(tx *pg.BundleTx) bool {
	u, hasUsage := t.rules.usage()
	switch {
	case !hasUsage:
	case t.rules.app != nil:
		store.QueueUsage(tx, t.rules.app.ID, u)
	default:
		u.Version = t.change.Version
		store.QueueBalances(tx, t.group.ID, t.group.generation, u)
	}
	return hasUsage
}
