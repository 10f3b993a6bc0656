package delivery

import (
	"time"

	"waggle/broker/internal/delivery/store"
	"waggle/pg"
)

const (
	// clockSlack is how far a balance may lie in the future before the clock counts as set back.
	clockSlack = 2 * time.Second
	// pruneInterval is the least time between two searches for balances that have refilled.
	pruneInterval = time.Second
)

// taskRates caches the balances of a group's gates. A gate without one has a full bucket. A round that uses tokens
// appends their balances to a table, from which each later round reads what its broker has not seen.
type taskRates struct {
	balances map[route]store.Balance
	// balancesOf counts them by task.
	balancesOf map[string]int
	// balancesVersion is the last change whose balances have been read.
	balancesVersion int64
	// prunedAt is when refilled balances were last evicted, and kept is how many were left.
	prunedAt time.Time
	kept     int
}

func (s *taskRates) setBalance(gate route, balance store.Balance) {
	if _, exists := s.balances[gate]; !exists {
		s.balancesOf[gate.Task]++
	}
	s.balances[gate] = balance
}

func (s *taskRates) evictBalance(gate route) {
	delete(s.balances, gate)
	s.balancesOf[gate.Task]--
	if s.balancesOf[gate.Task] == 0 {
		delete(s.balancesOf, gate.Task)
	}
}

// addBalances applies stored balances, oldest first.
func (s *taskRates) addBalances(rows []store.Balances) {
	for _, row := range rows {
		for gate, balance := range row.Of {
			s.setBalance(gate, balance)
		}
	}
}

// catchUpBalances reports false if the transaction has not read all that the cached state lacks.
func (t *Tx) catchUpBalances() bool {
	g, since := t.group, t.lock.BalancesSince
	if !g.state.hasRates {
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
func (r *rules) bucketAt(gate route, rate float64) bucket {
	balance, isUsed := r.balances[gate]
	elapsed := r.now.Sub(time.UnixMicro(balance.At))
	isSetBack := elapsed < -clockSlack
	if !isUsed || isSetBack && r.log == nil {
		return bucket{rate: rate, tokens: burstOf(rate)}
	}

	if isSetBack {
		balance.At = r.now.UnixMicro()
		r.balances[gate] = balance
	}
	return refilled(rate, balance.Tokens, elapsed)
}

// untilToken returns the time until the gate's rate allows a delivery, or 0 if it does now.
func (r *rules) untilToken(gate route, rate float64) time.Duration {
	if _, isUsed := r.balances[gate]; !isUsed && gate.By != 0 && r.hasAllBalances(gate.Task) {
		return pruneInterval
	}
	b := r.bucketAt(gate, rate)
	return b.wait()
}

// hasAllBalances reports whether the group has maxOpen balances, and the task at least an equal share of them. Its
// further values then wait until others have refilled.
func (r *rules) hasAllBalances(task string) bool {
	return len(r.balances) >= r.jobs.MaxOpen && r.balancesOf[task]*len(r.balancesOf) >= r.jobs.MaxOpen
}

// pruneBalances evicts those that have refilled, once their number has doubled or has reached its limit.
func (r *rules) pruneBalances() {
	hasGrown := len(r.balances) > 2*r.kept || len(r.balances) >= r.jobs.MaxOpen
	if !r.hasRates || !hasGrown || r.now.Sub(r.prunedAt).Abs() < pruneInterval {
		return
	}

	for gate := range r.balances {
		rate := r.ruleOf(gate.Task).Rate
		if rate == 0 || r.bucketAt(gate, rate).tokens >= burstOf(rate) {
			r.evictBalance(gate)
		}
	}
	r.prunedAt, r.kept = r.now, len(r.balances)
}

// spendToken charges a delivery to the rate of the message's task, if it has one.
func (r *rules) spendToken(m *message) {
	rate := r.ruleOf(m.route.Task).Rate
	if rate == 0 {
		return
	}

	gate, _ := r.gateOf(m.route)
	before := store.Balance{Tokens: r.bucketAt(gate, rate).tokens, At: r.now.UnixMicro()}
	if r.spent == nil {
		r.spent = map[route]store.Balance{}
	}
	if _, isSpent := r.spent[gate]; !isSpent {
		r.spent[gate] = before
	}
	r.setBalance(gate, store.Balance{Tokens: before.Tokens - 1, At: before.At})
}

// refundTokens follows a transaction that has not committed. If it has after all, the next round reads its balances.
func (r *rules) refundTokens() {
	for gate, before := range r.spent {
		r.setBalance(gate, before)
		r.unparkGate(gate)
	}
}

// spentBalances returns what the transaction must store, and when all of it has refilled.
func (r *rules) spentBalances() (balances map[route]store.Balance, fullAt time.Time) {
	balances = map[route]store.Balance{}
	var longest float64
	for gate := range r.spent {
		rate := r.ruleOf(gate.Task).Rate
		balances[gate] = r.balances[gate]
		longest = max(longest, (burstOf(rate)-r.balances[gate].Tokens)/rate)
	}
	return balances, r.now.Add(time.Duration(longest*float64(time.Second)) + time.Millisecond)
}

// writeBalances queues the balances that the transaction has changed for the commit.
func (t *Tx) writeBalances(tx *pg.BundleTx) {
	if len(t.rules.spent) == 0 {
		return
	}

	balances, fullAt := t.rules.spentBalances()
	row := store.Balances{Version: t.change.Version, Of: balances}
	store.QueueBalances(tx, t.group.ID, t.group.generation, row, t.rules.now, fullAt)
}
