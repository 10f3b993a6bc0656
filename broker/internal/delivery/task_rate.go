package delivery

import (
	"maps"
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
	// balancesVersion is the last change whose balances have been read.
	balancesVersion int64
	prunedAt        time.Time
}

// addBalances applies stored balances, oldest first.
func (s *taskRates) addBalances(rows []store.Balances) {
	for _, row := range rows {
		maps.Copy(s.balances, row.Of)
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

// bucketAt returns the gate's bucket as of now.
func (r *rules) bucketAt(gate route, rate float64) bucket {
	balance, isUsed := r.balances[gate]
	if !isUsed {
		return bucket{rate: rate, tokens: burstOf(rate)}
	}

	elapsed := r.now.Sub(time.UnixMicro(balance.At))
	if elapsed < -clockSlack {
		balance.At = r.now.UnixMicro()
		r.balances[gate] = balance
	}
	return refilled(rate, balance.Tokens, elapsed)
}

// untilToken returns the time until the gate's rate allows a delivery, or 0 if it does now. A group has at most maxOpen
// balances, so further values wait until others have refilled.
func (r *rules) untilToken(gate route, rate float64) time.Duration {
	if _, isUsed := r.balances[gate]; !isUsed && len(r.balances) >= r.jobs.MaxOpen {
		return pruneInterval
	}
	b := r.bucketAt(gate, rate)
	return b.wait()
}

// pruneBalances evicts those that have refilled.
func (r *rules) pruneBalances() {
	if !r.hasRates || r.now.Sub(r.prunedAt).Abs() < pruneInterval {
		return
	}

	r.prunedAt = r.now
	for gate := range r.balances {
		rate := r.ruleOf(gate.Task).Rate
		if rate == 0 || r.bucketAt(gate, rate).tokens >= burstOf(rate) {
			delete(r.balances, gate)
		}
	}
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
	r.balances[gate] = store.Balance{Tokens: before.Tokens - 1, At: before.At}
}

// refundTokens follows a transaction that has not committed. If it has after all, the next round reads its balances.
func (r *rules) refundTokens() { maps.Copy(r.balances, r.spent) }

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
